//! Two hours of churn on three nodes. The tests are in `compat-tests/soak`.

use crate::pytest::{command, passes};

#[test]
fn everything_levels_off_under_churn() {
    passes(&mut command("soak", &[]));
}
