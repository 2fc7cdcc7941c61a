#include "dynamodb/items/range_read.h"

#include <memory>
#include <utility>

#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

Refused Damaged() {
  return {.why = Refusal::kStorage, .message = "a stored item is damaged"};
}

// The item itself, for an entry of an index.
std::optional<values::Map> Fetch(const keyspace::View& view, const Table& table,
                                 const values::Map& entry) {
  const Result<std::optional<std::string>> bytes = view.Get(PlaceOfStored(table, entry));
  return bytes.ok() && bytes->has_value() ? values::Decode(**bytes) : std::nullopt;
}

void Charge(const Walk& walk, std::size_t bytes, HalfUnits fetched, Page& page) {
  page.consumed = {.table = walk.table->name, .writes = false, .of_table = fetched};
  const HalfUnits units = ReadUnits(bytes, walk.consistent);
  if (walk.index == nullptr) {
    page.consumed.of_table += units;
  } else {
    (walk.index->local ? page.consumed.of_local : page.consumed.of_global)[walk.index->name] =
        units;
  }
}

}  // namespace

Answer<Page> ReadPage(const keyspace::View& view, const Walk& walk) {
  Page page;
  std::size_t bytes = 0;
  std::size_t fetched_bytes = 0;
  HalfUnits fetched = 0;
  const std::unique_ptr<keyspace::Cursor> cursor =
      walk.backward ? view.NewCursor() : view.NewCursorBelow(walk.end);
  const auto inside = [&] {
    return cursor->valid() &&
           (walk.backward ? cursor->key() >= walk.begin : cursor->key() < walk.end);
  };
  if (walk.backward) {
    cursor->SeekBelow(walk.end);
  } else {
    cursor->SeekAtLeast(walk.begin);
  }
  for (; inside(); walk.backward ? cursor->Previous() : cursor->Next()) {
    std::optional<values::Map> item = values::Decode(cursor->value());
    if (!item.has_value()) {
      return Damaged();
    }
    ++page.scanned;
    bytes += values::SizeOf(*item);
    if (walk.fetches) {
      item = Fetch(view, *walk.table, *item);
      if (!item.has_value()) {
        return Damaged();
      }
      fetched_bytes += values::SizeOf(*item);
      fetched += ReadUnits(values::SizeOf(*item), walk.consistent);
    }
    const bool full = bytes + fetched_bytes >= kPageBytesMax ||
                      (walk.limit.has_value() && page.scanned >= *walk.limit);
    if (full) {
      page.last = KeyAttributes(*walk.table, walk.index, *item);
    }
    if (!walk.filter->has_value() || expression::Holds(**walk.filter, *item)) {
      page.items.push_back(walk.projection->has_value()
                               ? expression::Project(*item, **walk.projection)
                               : std::move(*item));
    }
    if (full) {
      break;
    }
  }
  if (!cursor->status().ok()) {
    return Refused{.why = Refusal::kStorage, .message = cursor->status().error().message};
  }
  Charge(walk, bytes, fetched, page);
  return page;
}

}  // namespace holdfast::items
