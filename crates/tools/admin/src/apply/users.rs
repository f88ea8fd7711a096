//! Plans and makes the changes to passwords. A user's permissions are ACLs (`acls.rs`).

use super::at_line;
use super::difference::{Action, Difference, Entry};
use super::file::{ClusterFile, User};
use super::plan::Cluster;
use crate::Result;
use crate::users::comparison::has_password;
use crate::users::scram;

/// Has no `Debug`, because it contains a password.
pub(super) struct NewPassword<'a> {
    pub(super) user: &'a User,
    pub(super) is_new_user: bool,
    password: String,
}

pub(super) fn plan<'a>(
    cluster: &mut Cluster,
    file: &'a ClusterFile,
    compares_passwords: bool,
    differences: &mut Vec<Difference>,
) -> Result<Vec<NewPassword<'a>>> {
    let mut changes = Vec::new();
    for user in &file.users {
        let entry = Entry { kind: "user", name: &user.name, line: user.line };
        let mechanisms = scram::mechanisms_of(&mut cluster.client, &user.name);
        let is_new_user = mechanisms.map_err(|error| at_line(user.line, error))?.is_empty();
        if !compares_passwords && user.password.is_some() {
            differences.extend(is_new_user.then(|| entry.differs(Action::Create, "")));
            continue;
        }

        let Some(password) = user.read_password(file)? else {
            if is_new_user {
                let advice = "a new user requires password_file or password_env";
                differences.push(entry.differs(Action::Create, "").manually(advice));
            }
            continue;
        };
        if is_new_user {
            differences.push(entry.differs(Action::Create, ""));
        } else {
            let is_same = has_password(&mut cluster.client, &cluster.access, &user.name, &password);
            let detail = match is_same.map_err(|error| at_line(user.line, error))? {
                Some(true) => continue,
                Some(false) => "password",
                None => "password, which can be compared only on a listener with SCRAM",
            };
            differences.push(entry.differs(Action::Change, detail));
        }
        changes.push(NewPassword { user, is_new_user, password });
    }
    Ok(changes)
}

impl NewPassword<'_> {
    pub(super) fn set(&self, cluster: &mut Cluster) -> Result<()> {
        for mechanism in scram::in_order(&mut cluster.client) {
            scram::set_password(&mut cluster.client, &self.user.name, mechanism, &self.password)
                .map_err(|error| at_line(self.user.line, error))?;
        }
        Ok(())
    }
}
