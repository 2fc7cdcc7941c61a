// Keeps a renewal from being undone when an old copy of the machine's folder is put back. The data
// directory remembers the newest certificates. The configured files are repaired from it, because
// etcd reads those for each handshake.
#pragma once

#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/server/config.h"

namespace holdfast::cluster {

// Whether a CA from `holdfast cluster init` has issued both certificates for the same key, and
// `newer` is valid, while `older` was issued before it or has expired. A user's own certificates
// are never judged.
bool IsRenewalOf(const std::string& newer, const std::string& older, WallTime now);

// Returns what node.cert contains after the next call of KeepRenewals.
Result<std::string> ReadNewestNodeCertificate(const server::Config& config);

// Restores node.cert and tls.cert if they have gone back, and otherwise remembers them.
Status KeepRenewals(const server::Config& config);

}  // namespace holdfast::cluster
