//! Adapts the size of a job's steps to the results of earlier ones.
//!
//! Only `apply` knows the cost of a document under the validators and indexes of its collection. A job therefore starts
//! with its largest step, and takes smaller ones after a failure.

use jettra_client::wire::ErrorCode;

use crate::error::Error;

/// The successful steps after a limit before the size grows again. A step that fails at the work limit delays all writers.
const STEPS_AT_LIMIT: usize = 16;

/// The limits of a job's next step. They depend only on the calls so far, so a retry that sees the same results takes the
/// same steps.
#[derive(Debug, Clone, Copy)]
pub struct StepSize {
    documents: usize,
    max_documents: usize,
    max_bytes: usize,
    steps_until_growth: usize,
}

impl StepSize {
    pub const fn new(max_documents: usize, max_bytes: usize) -> Self {
        StepSize { documents: max_documents, max_documents, max_bytes, steps_until_growth: 0 }
    }

    /// The number of documents that the next step may have, at least one.
    pub fn documents(self) -> usize {
        self.documents
    }

    /// The successful steps before the size grows again.
    pub fn steps_until_growth(self) -> usize {
        self.steps_until_growth
    }

    /// The same limits, with the state of a job that continues in another request.
    #[must_use]
    pub fn resumed(mut self, documents: usize, steps_until_growth: usize) -> Self {
        self.resize(documents);
        StepSize { steps_until_growth, ..self }
    }

    /// The same size with a byte limit of at most `max_bytes`.
    #[must_use]
    pub fn within(self, max_bytes: usize) -> Self {
        StepSize { max_bytes: self.max_bytes.min(max_bytes), ..self }
    }

    /// Whether a step with these contents takes no further document.
    pub fn is_full(self, documents: usize, bytes: usize) -> bool {
        documents >= self.documents || bytes > self.max_bytes
    }

    /// How many documents of these sizes the next step takes. The first one always fits.
    pub fn fitting(self, sizes: impl Iterator<Item = usize>) -> usize {
        let mut bytes = 0;
        let fits = |&(position, size): &(usize, usize)| {
            bytes += size;
            position == 0 || bytes <= self.max_bytes
        };
        sizes.take(self.documents).enumerate().take_while(fits).count()
    }

    /// Whether a recent step has exceeded a limit.
    pub fn is_at_limit(self) -> bool {
        self.steps_until_growth > 0
    }

    /// Records a successful step.
    pub fn grow(&mut self) {
        if self.is_at_limit() {
            self.steps_until_growth -= 1;
        } else {
            self.resize(2 * self.documents);
        }
    }

    /// Sets the size of the next step, from which later steps grow.
    pub fn resize(&mut self, documents: usize) {
        self.documents = documents.clamp(1, self.max_documents);
        self.steps_until_growth = 0;
    }

    /// Makes the next step end before the document that failed a step of `sent`, or halves it if the error names none.
    pub fn shrink(&mut self, sent: usize, error: &Error) {
        debug_assert!(sent > 1, "a single document cannot be split");
        let before_failure = error.operation().map_or(sent / 2, |position| position as usize);
        self.resize(before_failure.min(sent - 1));
    }

    /// Shrinks if a step of `sent` documents has exceeded a limit. Returns whether a smaller step should be tried.
    pub fn shrink_at_limit(&mut self, sent: usize, error: &Error) -> bool {
        if error.code() != ErrorCode::TooLarge || sent <= 1 {
            return false;
        }

        self.shrink(sent, error);
        self.steps_until_growth = STEPS_AT_LIMIT;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_steps_fail_at_a_limit_and_the_size_recovers_after_it() {
        for error in [Error::too_large("limit"), Error::too_large("limit").with_operation(15)] {
            let mut size = StepSize::new(1_000, usize::MAX);
            let mut failures = 0;
            for _ in 0..200 {
                if size.documents() > 15 {
                    assert!(size.shrink_at_limit(size.documents(), &error));
                    failures += 1;
                } else {
                    size.grow();
                }
            }
            assert!(failures < 20, "{failures}");
            assert!(!size.shrink_at_limit(1, &error));
            assert!(!size.shrink_at_limit(10, &Error::conflict("duplicate")));

            (0..2 * STEPS_AT_LIMIT).for_each(|_| size.grow());
            assert_eq!(size.documents(), 1_000);
        }
    }

    #[test]
    fn a_step_ends_at_either_limit_but_has_at_least_one_document() {
        let fitting = |sizes: &[usize]| StepSize::new(3, 10).fitting(sizes.iter().copied());
        assert_eq!([fitting(&[1; 5]), fitting(&[5; 5]), fitting(&[11, 1]), fitting(&[])], [3, 2, 1, 0]);
    }
}
