// Keeps a renewal or a new CA from being undone when an old copy of the machine's folder is put
// back. The data directory remembers the newest credentials. The configured files are repaired from
// it, because etcd reads those for each handshake.
#pragma once

#include <map>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/server/config.h"

namespace holdfast::cluster {

// The text of each file, by its name in a machine's folder, such as node.key.
using CredentialTexts = std::map<std::string, std::string>;

// It is false for a certificate or a CA that the user has supplied.
bool IsIssuedByHoldfast(const std::string& certificate);

// Whether a CA from `holdfast cluster init` has issued both certificates for the same key, and
// `newer` is valid, while `older` was issued before it or has expired. A user's own certificates
// are never judged.
bool IsRenewalOf(const std::string& newer, const std::string& older, WallTime now);

// Returns what node.cert contains after the next call of KeepRenewals.
Result<std::string> ReadNewestNodeCertificate(const server::Config& config);

// Restores the certificates if they have gone back, and otherwise remembers them.
Status KeepRenewals(const server::Config& config);

// Replaces the files, and retires the keys that they were for. After a crash, either none of them
// has changed, or RestoreRetired changes the rest.
Status StoreCredentials(const server::Config& config, const CredentialTexts& files);
// Replaces each file that is for a retired key. KeepRenewals includes it.
Status RestoreRetired(const server::Config& config);

}  // namespace holdfast::cluster
