// Reads one page of a Query or Scan and computes its consumed capacity.
#include "dynamodb/items/range_read.h"

#include <memory>
#include <utility>

#include "common/base/check.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

Failure CorruptItemFailure() {
  return StorageFailure("a stored item is damaged");
}

// Reads the table item that an index entry refers to. Returns nullopt if either is corrupt.
std::optional<values::Map> FetchTableItem(const keyspace::View& view, const Table& table,
                                          const values::Map& entry) {
  if (!HasPrimaryKey(table, entry)) {
    return std::nullopt;
  }
  const Result<std::optional<std::string>> bytes = view.Get(StorageKeyForStoredItem(table, entry));
  return bytes.ok() && bytes->has_value() ? values::Decode(**bytes) : std::nullopt;
}

void SetConsumedCapacity(const RangeRead& read, std::size_t bytes, HalfUnits fetched, Page& page) {
  page.consumed = {.table = read.table->name, .writes = false, .table_units = fetched};
  const HalfUnits units = ReadUnits(bytes, read.consistent);
  if (read.index == nullptr) {
    page.consumed.table_units += units;
  } else {
    (read.index->local ? page.consumed.local_index_units
                       : page.consumed.global_index_units)[read.index->name] = units;
  }
}

}  // namespace

Outcome<Page> ReadPage(const keyspace::View& view, const RangeRead& read) {
  HF_CHECK(read.table != nullptr && read.filter != nullptr && read.projection != nullptr,
           "the range read is complete");
  HF_CHECK(!read.fetch_from_table || (read.index != nullptr && read.index->local),
           "only a local index fetches from its table");
  Page page;
  std::size_t bytes = 0;
  std::size_t fetched_bytes = 0;
  HalfUnits fetched = 0;
  const std::unique_ptr<keyspace::Cursor> cursor =
      read.backward ? view.NewCursor() : view.NewCursorBelow(read.end);
  const auto inside = [&] {
    return cursor->valid() &&
           (read.backward ? cursor->key() >= read.begin : cursor->key() < read.end);
  };
  if (read.backward) {
    cursor->SeekBelow(read.end);
  } else {
    cursor->SeekAtLeast(read.begin);
  }
  for (; inside(); read.backward ? cursor->Previous() : cursor->Next()) {
    std::optional<values::Map> item = values::Decode(cursor->value());
    if (!item.has_value()) {
      return CorruptItemFailure();
    }
    ++page.scanned;
    bytes += values::SizeOf(*item);
    if (read.fetch_from_table) {
      item = FetchTableItem(view, *read.table, *item);
      if (!item.has_value()) {
        return CorruptItemFailure();
      }
      fetched_bytes += values::SizeOf(*item);
      fetched += ReadUnits(values::SizeOf(*item), read.consistent);
    }
    const bool full = bytes + fetched_bytes >= kPageBytesMax ||
                      (read.limit.has_value() && page.scanned >= *read.limit);
    if (full && !read.selects_one_item) {
      page.last = KeyAttributes(*read.table, read.index, *item);
    }
    if (!read.filter->has_value() || expression::Matches(**read.filter, *item)) {
      page.items.push_back(read.projection->has_value()
                               ? expression::Project(*item, **read.projection)
                               : std::move(*item));
    }
    if (full) {
      break;
    }
  }
  if (!cursor->status().ok()) {
    return StorageFailure(cursor->status().error().message);
  }
  SetConsumedCapacity(read, bytes, fetched, page);
  return page;
}

}  // namespace holdfast::items
