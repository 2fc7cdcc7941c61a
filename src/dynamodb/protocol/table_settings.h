// Table settings that have no effect here, but that infrastructure tools set and read back:
// encryption, table class, and on-demand and warm throughput.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

// Names and JSON values, as in Table::passive_settings.
using Settings = std::vector<std::pair<std::string, std::string>>;

struct SettingsRequest {
  struct Encryption {
    bool enabled = false;
    std::optional<std::string> type;
    std::optional<std::string> key;
  };

  std::optional<Encryption> encryption;
  std::optional<std::string> table_class;
  Settings throughput;  // OnDemandThroughput and WarmThroughput
};

// Parses the settings. Errors are recorded in the reader's RequestErrors.
SettingsRequest ReadSettings(const MemberReader& request);
// Parses OnDemandThroughput and WarmThroughput of a table or, if `index` is given, of that index.
Settings ReadThroughputSettings(const MemberReader& owner, const std::string& index = {});

// Validates the settings and converts them to their stored form. `old` is the table being updated,
// or null for a new table.
items::Outcome<Settings> MakeSettings(const SettingsRequest& request, const Context& context,
                                      const items::Table* old);

}  // namespace holdfast::dynamodb
