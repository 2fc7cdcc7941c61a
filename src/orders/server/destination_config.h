// Turns the settings `events` and the tables [destination.NAME] into a list of named destinations.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "orders/server/config.h"

namespace holdfast::orders {

// The keys of the tables begin with this, as in `destination.mirror.address`.
inline constexpr const char* kDestinationTables = "destination.";

// Adds the settings of a destination besides its address. Their keys begin with `prefix`.
void AddDestinationSettings(settings::SettingsTable& table, const std::string& prefix,
                            DestinationConfig& destination);

// Returns the destinations that `config.event_addresses` and the keys and values in `tables` name.
// An error never quotes an address, which may contain a password.
Result<std::vector<DestinationConfig>> ResolveDestinations(
    const Config& config, const std::vector<std::pair<std::string, std::string>>& tables);

// Refuses a list in which an address of `events` may have got another name than the store knows it
// by. Its backlog would be left behind, and later events would overtake it.
Status CheckNotRenamed(const std::vector<DestinationConfig>& destinations,
                       const std::set<std::string>& registered);

}  // namespace holdfast::orders
