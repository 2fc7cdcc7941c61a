// Computes the effects of one write on one item: it evaluates the condition, and builds the new
// item, its secondary records and its stream record. Nothing is applied here.
#pragma once

#include <cstddef>
#include <string>

#include "dynamodb/items/keys.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/write_buffer.h"

namespace holdfast::items {

const std::string& TableNameOf(const Action& action);
// Validates the action against the table and returns the storage key of its item.
ActionResult<std::string> StorageKeyForAction(const Table& table, const Action& action);

struct PreparedWrite {
  WriteResult written;
  // The larger of the old and new item size, which determines the capacity charged.
  std::size_t bytes = 0;
};
// `storage_key` must come from StorageKeyForAction. The current item is read through `buffer`.
// The changes are appended to `write_set`, unless there is an error.
// `written.after` stays empty for a put, because the caller has that item and a copy is costly.
ActionResult<PreparedWrite> PrepareWrite(const Table& table, const Action& action,
                                         const std::string& storage_key, const WriteBuffer& buffer,
                                         WriteSet& write_set);

}  // namespace holdfast::items
