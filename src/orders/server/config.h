// The settings of holdfast-orders. Each is a flag, and a key of the file that --config names:
// `--tls-client-ca` is `client_ca` below `[tls]`. Flags count before the file.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/auth/authenticator.h"
#include "common/fetch/fetch.h"
#include "common/tls/tls_files.h"
#include "orders/core/shop.h"
#include "orders/store/faulty_store.h"

namespace holdfast::orders {

// A server that is called, and who calls.
struct Remote {
  std::string address = {};
  std::string token_file = {};
  fetch::TlsFiles trust = {};

  // That the address is a URL, and the files can be read. `field` names the option.
  Status Check(const std::string& field) const;
  // As the file has it now; empty without one.
  Result<std::string> Token() const;
  // With that token.
  Result<fetch::Request> RequestTo(const std::string& method, const std::string& url,
                                   std::string json) const;
};

struct Config {
  std::string store = "embedded";
  std::string data_dir;
  std::string tables = "holdfast";
  std::string endpoint;
  std::string region;
  std::string profile;
  std::string credentials;
  Duration store_timeout = Seconds(2);

  std::string listen;
  bool insecure = false;
  tls::TlsFiles tls;
  std::vector<auth::Identity> identities;
  std::string log = "info";
  Duration check_every = Seconds(3600);
  std::optional<Faults> faults;

  Settings shop;
  Remote events;
  Remote holdfast;
  std::string holdfast_namespace;
};

struct Setting {
  // Each verb takes some of these groups.
  enum class Of { kStore, kListener, kReconciler, kHome };
  const char* flag;
  Of of;
  const char* help;
  // The error has only a limit, or else a message too.
  Status (*take)(Config& config, const std::string& text);
};
std::span<const Setting> AllSettings();

// `flags`: by their names with the dashes. `file` may be empty.
Result<Config> LoadConfig(const std::string& file,
                          const std::map<std::string, std::optional<std::string>>& flags);

}  // namespace holdfast::orders
