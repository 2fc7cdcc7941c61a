#include "dynamodb/items/maintenance.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/tokens.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

// DynamoDB leaves items alone whose time is longer ago than that, since it is rather a mistake.
constexpr std::int64_t kExpiryAgeMax = std::int64_t{5} * 365 * 24 * 3600;

// One range at a time, since it takes a sync of its own. True: there are more.
bool RemoveDebris(keyspace::Keyspace& keyspace, const keyspace::View& view, Turn& turn) {
  const std::unique_ptr<keyspace::Cursor> cursor = view.NewCursor();
  const std::string mark(1, kDebrisMark);
  const auto found = [&] { return cursor->valid() && cursor->key().substr(0, 1) == mark; };
  cursor->SeekAtLeast(mark);
  if (!found()) {
    return false;
  }
  const std::string range(cursor->key().substr(1));
  if (keyspace.Remove(range, Behind(range)).ok()) {
    Draft draft;
    draft.Erase(std::string(cursor->key()));
    turn.Take(std::move(draft));
  }
  cursor->Next();
  return found();
}

void AddToIndex(const Table& table, const Index& index, const values::Map& item, const Turn& turn,
                Draft& draft) {
  if (!IsIn(index, item)) {
    return;
  }
  // What was written since the index was made has its entry.
  const Result<std::optional<std::string>> entry = turn.Get(PlaceOfEntry(table, index, item));
  if (entry.ok() && !entry->has_value()) {
    AddEntry(table, index, item, draft);
  }
}

// The item behind a time, unless it has another one by now.
std::optional<values::Map> ItemThatEnds(const Table& table, std::int64_t at,
                                        const std::string& place, const Turn& turn) {
  const Result<std::optional<std::string>> bytes = turn.Get(place);
  if (!bytes.ok() || !bytes->has_value()) {
    return std::nullopt;
  }
  std::optional<values::Map> item = values::Decode(**bytes);
  return item.has_value() && ExpiryOf(table, *item) == at ? item : std::nullopt;
}

void EndItems(const keyspace::View& view, const Table& table, Turn& turn, const Places& held,
              std::int64_t now_s, int& limit) {
  const std::string base = ExpiriesOf(table.id, table.expiry_id);
  const auto at = [&base](std::int64_t seconds) {
    std::string key = base;
    AppendBigEndian(static_cast<std::uint64_t>(std::max<std::int64_t>(0, seconds)), sizeof seconds,
                    key);
    return key;
  };
  const std::string end = at(now_s);
  const std::unique_ptr<keyspace::Cursor> cursor = view.NewCursor();
  for (cursor->SeekAtLeast(at(now_s - kExpiryAgeMax));
       cursor->valid() && cursor->key() < end && limit > 0; cursor->Next()) {
    const std::string_view rest = cursor->key().substr(base.size());
    const auto seconds = static_cast<std::int64_t>(BigEndian(rest.substr(0, sizeof now_s)));
    const std::string place(rest.substr(sizeof now_s));
    if (held.count(place) > 0) {
      continue;
    }
    --limit;
    Draft draft;
    if (const std::optional<values::Map> item = ItemThatEnds(table, seconds, place, turn)) {
      Consumed unpaid;
      draft.Erase(place);
      draft.Grow(table.id, 0, -1, -static_cast<std::int64_t>(values::SizeOf(*item)));
      AddDerived(table, &*item, nullptr, turn, draft, unpaid);
    } else {
      draft.Erase(std::string(cursor->key()));
    }
    turn.Take(std::move(draft));
  }
}

}  // namespace

bool Chores::Fill(const keyspace::View& view, const Table& table, std::uint32_t id, Turn& turn,
                  int& limit) {
  const std::string base = ItemsOf(table.id);
  std::string& position = positions_.try_emplace({table.id, id}, base).first->second;
  const auto index = std::find_if(table.indexes.begin(), table.indexes.end(),
                                  [id](const Index& one) { return one.id == id; });
  const std::unique_ptr<keyspace::Cursor> cursor = view.NewCursor();
  for (cursor->SeekAtLeast(position + '\0');
       cursor->valid() && cursor->key().substr(0, base.size()) == base; cursor->Next()) {
    if (limit-- <= 0) {
      return false;
    }
    position = cursor->key();
    const std::optional<values::Map> item = values::Decode(cursor->value());
    if (!item.has_value()) {
      continue;
    }
    Draft draft;
    if (index != table.indexes.end()) {
      AddToIndex(table, *index, *item, turn, draft);
    } else if (const std::optional<std::int64_t> at = ExpiryOf(table, *item)) {
      draft.Put(ExpiryKey(table, *at, *item), {});
    }
    turn.Take(std::move(draft));
  }
  positions_.erase({table.id, id});
  return cursor->status().ok();
}

bool Chores::FillAll(const keyspace::View& view, Tables& tables, Turn& turn, int& limit) {
  const Tables::ByName all = tables.all();  // as it is now: it changes below
  for (const auto& [name, before] : all) {
    Table table = *before;
    const auto finish = [&] {  // at once: what is behind it may take another pass
      Draft draft;
      tables.Replace(Table(table), draft);
      turn.Take(std::move(draft));
    };
    for (Index& index : table.indexes) {
      if (index.state == State::kCreating) {
        if (!Fill(view, *before, index.id, turn, limit)) {
          return false;
        }
        index.state = State::kActive;
        finish();
      }
    }
    if (!table.expiry_filled) {
      if (!Fill(view, *before, table.expiry_id, turn, limit)) {
        return false;
      }
      table.expiry_filled = true;
      finish();
    }
  }
  return true;
}

bool Chores::Do(keyspace::Keyspace& keyspace, Tables& tables, Turn& turn, const Places& held,
                WallTime now, int limit) {
  const std::unique_ptr<keyspace::View> view = keyspace.Look();
  const bool more_debris = RemoveDebris(keyspace, *view, turn);
  if (!FillAll(*view, tables, turn, limit)) {
    return true;
  }
  const std::int64_t now_s =
      std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch()).count();
  for (const auto& [name, table] : tables.all()) {
    if (!table->expiry_attribute.empty()) {
      EndItems(*view, *table, turn, held, now_s, limit);
    }
  }
  Draft draft;
  limit -= ForgetOldTokens(*view, turn, now, limit, draft);
  turn.Take(std::move(draft));
  return more_debris || limit <= 0;
}

}  // namespace holdfast::items
