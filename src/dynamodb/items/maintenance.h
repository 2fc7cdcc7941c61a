// Work that no request waits for: what new indexes lack, what deleted tables left, items whose time
// is over, old tokens.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "common/base/time.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/items/transaction.h"
#include "dynamodb/items/write_buffer.h"
#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

class Chores {
 public:
  // About `limit` items. True: there is more to do at once. The turn must be empty before.
  bool Do(keyspace::Keyspace& keyspace, Tables& tables, Turn& turn, const Places& held,
          WallTime now, int limit);
  // After the tables were loaded anew: what was begun begins again, which does no harm.
  void Reset() { positions_.clear(); }

 private:
  // An index, or the times at which items end, that was added to a table with items.
  using Addition = std::pair<std::uint32_t, std::uint32_t>;  // table and id

  // False: the limit came first.
  bool Fill(const keyspace::View& view, const Table& table, std::uint32_t id, Turn& turn,
            int& limit);
  bool FillAll(const keyspace::View& view, Tables& tables, Turn& turn, int& limit);

  std::map<Addition, std::string> positions_;  // the last item that was looked at
};

}  // namespace holdfast::items
