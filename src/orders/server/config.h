// The settings of holdfast-orders. Each is a flag and a key of the file that --config names:
// `--tls-client-ca` is `client_ca` below `[tls]`. Flags override the file.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/auth/authenticator.h"
#include "common/fetch/fetch.h"
#include "common/settings/settings_table.h"
#include "common/tls/tls_files.h"
#include "orders/core/settings.h"
#include "orders/core/sink.h"
#include "orders/store/faulty_store.h"

namespace holdfast::orders {

// A server that this program calls, with the credentials for it.
struct Remote {
  std::string address = {};
  std::string token_file = {};
  fetch::TlsFiles trust = {};

  // Checks that the address is a URL and that the files can be read. `field` names the option.
  Status Check(const std::string& field) const;
  // Reads the token from its file on every call. It is empty if there is no file.
  Result<std::string> Token() const;
  // Returns a request that carries the token.
  Result<fetch::Request> RequestTo(const std::string& method, const std::string& url,
                                   std::string json) const;
};

// A webhook, a mirror or a file that receives the events.
struct DestinationConfig {
  std::string name = {};
  std::string key = "events";  // Where it is configured, for error messages.
  Remote remote = {};          // The address is a URL or a path.
  std::string secret_file = {};
  DeliveryLimits limits = {};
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
  bool tls_require_identity = true;
  std::vector<auth::Identity> identities;
  std::string log = "info";
  bool log_requests = false;
  Duration check_every = Seconds(3600);
  std::optional<Faults> faults;

  Settings service;
  // The values of `events`, and the settings that go with them.
  std::vector<std::string> event_addresses;
  DestinationConfig events;
  // LoadConfig() derives these from the two above and from the tables [destination.NAME].
  std::vector<DestinationConfig> destinations;
  Remote holdfast;
  std::string holdfast_namespace;
};

// A subcommand has flags only for the groups that it uses. A file may contain all of them.
enum class SettingGroup {
  kStore,
  kListener,
  kReconciler,
  kHome  // Only the service that takes orders uses these, and a mirror does not.
};

// Returns the table of these groups, which refers to the members of `config`.
settings::SettingsTable SettingsOf(Config& config, const std::vector<SettingGroup>& groups);

// Reads `file`, unless its name is empty, and then applies the keys and values in `overrides`.
Result<Config> LoadConfig(const std::string& file,
                          const std::vector<std::pair<std::string, std::string>>& overrides);

}  // namespace holdfast::orders
