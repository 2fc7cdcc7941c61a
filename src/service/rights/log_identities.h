// Connects the identities in the log with the directory from which a node authenticates.
#pragma once

#include "common/auth/authenticator.h"
#include "holdfast/result.h"
#include "service/core/identities/messages.h"

namespace holdfast::core {
class Machine;
}  // namespace holdfast::core

namespace holdfast::auth {

// Copies what has changed to the directory. `follows` says whether this node receives the log.
void FollowLog(const core::Machine& machine, bool follows, Directory& directory);

// Refuses a change that conflicts with this node's configuration, which the core does not know.
Status CheckAgainstFile(const Authenticator& authenticator, const core::ChangeIdentity& change);

// Adds the rights and tokens of the file's identity to an import that has passed that check.
void CompleteImport(const Directory& directory, core::ChangeIdentity& change);

}  // namespace holdfast::auth
