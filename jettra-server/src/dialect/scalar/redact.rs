//! SQL expressions with `?` in place of each value.

use super::{Function, Relation, Scalar, SubqueryForm, Test};

impl Scalar {
    /// The fields and operators. `groups` has the text of each column after grouping and windows.
    pub fn redacted(&self, groups: &[String]) -> String {
        let operand = |operand: &Scalar| match operand {
            Scalar::Test(Test::And | Test::Or, _)
            | Scalar::Call(Function::Arithmetic(_) | Function::DateArithmetic(_), _) => {
                format!("({})", operand.redacted(groups))
            }
            _ => operand.redacted(groups),
        };
        let operands = self.operands().iter().map(operand).collect();
        match self {
            Scalar::Literal(_) | Scalar::Window { .. } | Scalar::Outer { .. } => "?".to_owned(),
            Scalar::Field { path, .. } => path.text().to_owned(),
            Scalar::Whole(place) => groups.get(*place).map_or("*", String::as_str).to_owned(),
            Scalar::Call(function, _) => call(function, operands),
            Scalar::Test(test, _) => predicate(test, operands),
        }
    }
}

fn call(function: &Function, operands: Vec<String>) -> String {
    let name = match function {
        Function::Arithmetic(operators) | Function::DateArithmetic(operators) => {
            let signs = operators.iter().map(|operator| format!(" {} ", operator.symbol())).chain([String::new()]);
            return operands.into_iter().zip(signs).map(|(operand, sign)| operand + &sign).collect();
        }
        Function::Convert(_) | Function::Listing(_) => return operands.concat(),
        Function::Grouping(_) => "GROUPING",
        Function::Array => "ARRAY",
        Function::Negated => "-",
        Function::Case | Function::Switch => "CASE",
        Function::Named(entry) => entry.name,
        Function::Cast { .. } => "CAST",
    };
    format!("{name}({})", operands.join(", "))
}

fn predicate(test: &Test, mut operands: Vec<String>) -> String {
    if matches!(test, Test::And | Test::Or) {
        operands.sort_unstable();
        operands.dedup();
    }
    let operand = |n: usize| operands.get(n).map_or("?", String::as_str);
    let (first, second) = (operand(0), operand(1));
    match test {
        Test::And => operands.join(" AND "),
        Test::Or => operands.join(" OR "),
        Test::Not => format!("NOT {first}"),
        Test::Compare(relation) => format!("{first} {} {second}", symbol(*relation)),
        Test::AnyOf(relation) => format!("{first} {} ANY({second})", symbol(*relation)),
        Test::Between => format!("{first} BETWEEN {second} AND {}", operand(2)),
        Test::In(_) => format!("{first} IN (?)"),
        Test::Like(_) => format!("{first} LIKE {second}"),
        Test::IsDistinct => format!("{first} IS DISTINCT FROM {second}"),
        Test::IsNull => format!("{first} IS NULL"),
        Test::Is(_) => format!("{first} IS ?"),
        Test::Subquery(_, SubqueryForm::Value) => "(SELECT …)".to_owned(),
        Test::Subquery(_, SubqueryForm::Exists) => "EXISTS (SELECT …)".to_owned(),
        Test::Subquery(_, SubqueryForm::Any) => format!("{first} IN (SELECT …)"),
    }
}

fn symbol(relation: Relation) -> &'static str {
    match relation {
        Relation::Equal => "=",
        Relation::NotEqual => "<>",
        Relation::Less => "<",
        Relation::LessOrEqual => "<=",
        Relation::Greater => ">",
        Relation::GreaterOrEqual => ">=",
    }
}
