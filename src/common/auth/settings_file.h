// The parts of a configuration that all servers share: the TOML file with its [[identity]] tables,
// and the rule for listeners that other machines can reach.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/authenticator.h"
#include "holdfast/result.h"

namespace holdfast::auth {

// Receives each setting other than an identity: its key, such as "tls.cert", and its value as a
// flag would have it.
using TakeSetting = std::function<Status(const std::string& key, const std::string& text)>;
Status ReadSettingsFile(const std::string& path, std::vector<Identity>& identities,
                        const TakeSetting& take);

struct Protection {
  bool tls = false;
  bool names = false;  // Whether callers are identified, by tokens or by client certificates.
  bool waived = false;
};
// A listener that other machines can reach needs TLS and identified callers. `key` names the
// setting in the error.
Status CheckListener(const char* key, const std::string& address, const Protection& protection);

}  // namespace holdfast::auth
