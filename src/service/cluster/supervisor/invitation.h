// The file with which the owner of one machine lets a new workstation administer the cluster. It
// has the certificate of a short-lived CA, which service/cluster/invitations.h spreads.
#pragma once

#include <chrono>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/server/config.h"

namespace holdfast::cluster {

// An invitation that ends later than this from now has no effect.
inline constexpr Duration kInvitationLifeMax = std::chrono::days(7);

// Stores the CA's certificate in the data directory, in place of an earlier one. The caller may be
// root or the service's user.
Status OfferInvitation(const server::Config& config, const std::string& authority_pem);
// Returns this machine's invitation, or an empty string if it has none that is valid.
std::string ReadInvitation(const server::Config& config);
Status RemoveInvitation(const server::Config& config);

// Returns the certificate alone, in a uniform spelling. Fails unless the text has exactly one, and
// that is short-lived and valid at `now`.
Result<std::string> ParseInvitation(const std::string& text, WallTime now);

}  // namespace holdfast::cluster
