//! The roles that a process can have.

/// What a process does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Broker and controller, in one.
    Combined,
    /// A broker; the controller is in this process only when there are no peers.
    Broker,
    /// A controller without a broker.
    Controller,
}
