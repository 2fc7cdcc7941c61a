// Settings of tables that have no effect here, but that infrastructure tools set and read back:
// encryption, the class of the storage, limits and reserves of throughput, and streams that are
// off.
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

// As Table::remembered has them.
using Settings = std::vector<std::pair<std::string, std::string>>;

struct SettingsRequest {
  struct Encryption {
    bool enabled = false;
    std::optional<std::string> type;
    std::optional<std::string> key;
  };
  struct Stream {
    bool enabled = false;
    bool has_view = false;
  };

  std::optional<Encryption> encryption;
  std::optional<Stream> stream;
  std::optional<std::string> table_class;
  Settings throughput;  // OnDemandThroughput and WarmThroughput
};

// What the request says. Faults go to those of its members.
SettingsRequest ReadSettings(const Members& request);
// OnDemandThroughput and WarmThroughput of a table, or of an index, which puts its name in front.
Settings ReadThroughputSettings(const Members& owner, const std::string& index = {});

// What it means. `old`: the table that is changed; null: a new one.
items::Answer<Settings> MakeSettings(const SettingsRequest& request, const Context& context,
                                     const items::Table* old);

}  // namespace holdfast::dynamodb
