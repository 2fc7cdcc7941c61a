// What the subcommands that open a store themselves have in common.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "orders/admin/event_import.h"
#include "programs/orders/admin_flags.h"
#include "programs/orders/commands.h"

namespace holdfast::orders {

struct ServiceOptions {
  ConfigFlags settings;
  std::vector<std::string> from;
  AdminFlags source;  // How to reach the services that `from` names.
  std::optional<std::uint64_t> lanes;
  bool cloudformation = false;
  bool accept = false;
  bool mirror = false;
};
using ServiceAction = int (*)(const cli::Invocation&, const ServiceOptions&, Config&);

// Adds a subcommand that has the flags of `groups`, and runs `action` with the configuration.
cli::Verb AddServiceCommand(cli::CommandLine& line, const std::shared_ptr<ServiceOptions>& options,
                            const char* name, const char* purpose,
                            const std::vector<SettingGroup>& groups, ServiceAction action);
// Adds repair, recover and promote.
void AddRecoveryCommands(cli::CommandLine& line, const std::shared_ptr<ServiceOptions>& options);

// What --from names: files of events, or other stores.
class EventSources {
 public:
  // Call this before the target is opened, so that a mistyped source creates no store.
  Status Open(const ServiceOptions& options);
  Result<ImportedEvents> ApplyTo(ServiceHost& host, EventImport::EarlyEvents early_events);

 private:
  std::vector<std::variant<EventFileReader, AdminClient>> sources_;
};

}  // namespace holdfast::orders
