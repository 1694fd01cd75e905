//! Generates the reference pages of the manual from the tables in the code, and checks that they are current.
