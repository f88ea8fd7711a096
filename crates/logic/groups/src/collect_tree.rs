//! Builds a `BTreeMap` or a `BTreeSet` from an iterator, with little generated code.
//!
//! `collect()` sorts first, and the sort is compiled again at each call. `extend()` only inserts.

pub(crate) trait CollectTree: Iterator + Sized {
    /// Like `collect()`. Of several values with the same key, the last one stays.
    fn collect_tree<T: Default + Extend<Self::Item>>(self) -> T {
        let mut tree = T::default();
        tree.extend(self);
        tree
    }
}

impl<I: Iterator> CollectTree for I {}
