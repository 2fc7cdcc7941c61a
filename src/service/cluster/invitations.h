// Decides whose invitations a supervisor trusts. It does no I/O.
//
// An invitation is the certificate of a short-lived CA that the owner of a machine has stored there
// after the administrator's workstation was lost. A voter's owner can already read and change the
// whole state, so the other supervisors accept that CA's administrator too.
#pragma once

#include <string>
#include <vector>

#include "service/cluster/observation.h"

namespace holdfast::cluster {

// Returns the invitations of the listed voters of `cluster`, which is the caller's own. There are
// none without a view, because a stored list may still name a machine that has been removed.
std::vector<std::string> ChooseInvitations(const ClusterId& cluster, const Observation& seen);

}  // namespace holdfast::cluster
