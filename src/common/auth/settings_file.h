// What the configurations of all servers share: a TOML file with tables [[identity]], and the rule
// for listeners that other machines reach.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/authenticator.h"
#include "holdfast/result.h"

namespace holdfast::auth {

// Gets every other setting: its key such as "tls.cert", and its value as a flag would have it.
using TakeSetting = std::function<Status(const std::string& key, const std::string& text)>;
Status ReadSettingsFile(const std::string& path, std::vector<Identity>& identities,
                        const TakeSetting& take);

// As the file has it.
std::string_view NameOf(Role role);

struct Protection {
  bool tls = false;
  bool names = false;  // identities or client certificates
  bool waived = false;
};
// Whoever listens to other machines needs TLS and callers with names. `key` is the setting.
Status CheckListener(const char* key, const std::string& address, const Protection& protection);

}  // namespace holdfast::auth
