// What one write does to one item: its condition, the new item, and all that follows from it.
// Nothing takes effect here.
#pragma once

#include <cstddef>
#include <string>

#include "dynamodb/items/keys.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/write_buffer.h"

namespace holdfast::items {

const std::string& TableOf(const Action& action);
// Where the item lies, if the action fits the table.
Or<std::string> PlaceOf(const Table& table, const Action& action);

struct Decided {
  Written written;
  Draft draft;
  std::size_t bytes = 0;  // of the item before or after, whichever is larger: what is charged
};
// `place`: PlaceOf the action. Reads through the turn.
Or<Decided> Decide(const Table& table, const Action& action, const std::string& place,
                   const Turn& turn);

}  // namespace holdfast::items
