// Evaluates a single put, update, delete or condition check.
#include "dynamodb/items/write.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "common/base/overloaded.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/key_paths.h"
#include "dynamodb/items/stream_record.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

const std::optional<expression::Condition>& ConditionOf(const Action& action) {
  return std::visit(
      [](const auto& any) -> const auto& { return any.condition; }, action);
}

ActionResult<std::optional<values::Map>> LoadItem(const Table& table,
                                                  const std::string& storage_key,
                                                  const WriteBuffer& buffer) {
  Result<std::optional<std::string>> bytes = buffer.Get(storage_key);
  if (!bytes.ok()) {
    return ActionError{.code = FailureCode::kStorage, .message = bytes.error().message};
  }
  if (!bytes->has_value()) {
    return std::optional<values::Map>();
  }
  std::optional<values::Map> item = values::Decode(**bytes);
  if (!item.has_value() || !HasPrimaryKey(table, *item)) {
    return ActionError{.code = FailureCode::kStorage, .message = "a stored item is damaged"};
  }
  return item;
}

std::optional<ActionError> CheckTargets(const Table& table, const expression::Update& update) {
  for (const expression::Path& path : expression::UpdatedPaths(update)) {
    if (table.key.Contains(path.attribute)) {
      return ActionError{
          .message =
              fmt::format("One or more parameter values were invalid: Cannot update attribute {}. "
                          "This attribute is part of the key",
                          path.attribute),
          .rejects_transaction = true};
    }
  }
  return std::nullopt;
}

bool OnlyRemoves(const expression::Update& update) {
  return update.set.empty() && update.add.empty() &&
         !(update.remove.empty() && update.erase.empty());
}

// Returns the updated item, or nullopt if the item does not exist and the update does not create
// it.
ActionResult<std::optional<values::Map>> ApplyUpdate(const Update& request,
                                                     const std::optional<values::Map>& before) {
  if (!before.has_value() && OnlyRemoves(request.update)) {
    return std::optional<values::Map>();
  }
  // A new item starts with its key, which the update's expressions can read.
  const values::Map& initial = before.has_value() ? *before : request.key;
  values::Map item;
  item.Reserve(initial.size() + request.update.set.size());
  item = initial;
  if (const Status applied = expression::Apply(request.update, item); !applied.ok()) {
    return ActionError{.message = applied.error().message};
  }
  if (values::SizeOf(item) > values::kItemBytesMax) {
    return ActionError{.message = "Item size to update has exceeded the maximum allowed size"};
  }
  for (const values::Attribute& attribute : item) {
    if (values::DepthOf(attribute.value) > values::kDepthMax) {
      return ActionError{.message = "Nesting Levels have exceeded supported limits"};
    }
  }
  return std::optional(std::move(item));
}

ActionResult<std::optional<values::Map>> ApplyAction(const Action& action,
                                                     const std::optional<values::Map>& before) {
  using Item = std::optional<values::Map>;
  return std::visit(
      Overloaded{[](const Put& /*one*/) { return ActionResult<Item>(Item()); },
                 [&](const Update& update) { return ApplyUpdate(update, before); },
                 [](const Delete& /*one*/) { return ActionResult<Item>(Item()); },
                 [&](const ConditionCheck& /*one*/) { return ActionResult<Item>(before); }},
      action);
}

// An item before or after a write, and its size. `item` is null if it does not exist.
struct SizedItem {
  explicit SizedItem(const values::Map* map)
      : item(map), bytes(map == nullptr ? 0 : values::SizeOf(*map)) {}
  const values::Map* item;
  std::size_t bytes;
};

void AddItemChange(const Table& table, const std::string& storage_key, SizedItem before,
                   SizedItem after, WriteSet& write_set) {
  if (after.item != nullptr) {
    write_set.Put(storage_key, values::Encode(*after.item, after.bytes));
  } else if (before.item != nullptr) {
    write_set.Erase(storage_key);
  }
  write_set.AddSizeDelta(
      table.id, 0, (after.item != nullptr ? 1 : 0) - (before.item != nullptr ? 1 : 0),
      static_cast<std::int64_t>(after.bytes) - static_cast<std::int64_t>(before.bytes));
}

}  // namespace

const std::string& TableNameOf(const Action& action) {
  return std::visit([](const auto& any) -> const std::string& { return any.table; }, action);
}

ActionResult<std::string> StorageKeyForAction(const Table& table, const Action& action) {
  if (std::optional<ActionError> error = CheckKeyPaths(table, action)) {
    return std::move(*error);
  }
  const auto from_key = [&table](const auto& any) { return StorageKeyForKey(table, any.key); };
  return std::visit(
      Overloaded{[&table](const Put& put) -> ActionResult<std::string> {
                   if (values::SizeOf(put.item) > values::kItemBytesMax) {
                     return ActionError{
                         .message = "Item size has exceeded the maximum allowed size",
                         .rejects_transaction = true};
                   }
                   ActionResult<std::string> storage_key = StorageKeyForItem(table, put.item);
                   if (std::holds_alternative<std::string>(storage_key)) {
                     if (std::optional<ActionError> error = CheckIndexKeys(table, put.item)) {
                       return std::move(*error);
                     }
                   }
                   return storage_key;
                 },
                 [&](const Update& update) -> ActionResult<std::string> {
                   if (std::optional<ActionError> error = CheckTargets(table, update.update)) {
                     return std::move(*error);
                   }
                   return from_key(update);
                 },
                 from_key},
      action);
}

ActionResult<PreparedWrite> PrepareWrite(const Table& table, const Action& action,
                                         const std::string& storage_key, const WriteBuffer& buffer,
                                         WriteSet& write_set) {
  const auto* put = std::get_if<Put>(&action);
  ActionResult<std::optional<values::Map>> stored = put != nullptr && put->is_new
                                                        ? std::optional<values::Map>()
                                                        : LoadItem(table, storage_key, buffer);
  if (auto* error = std::get_if<ActionError>(&stored)) {
    return std::move(*error);
  }
  PreparedWrite prepared;
  prepared.written.before = std::move(std::get<0>(stored));
  const std::optional<values::Map>& before = prepared.written.before;
  const std::optional<expression::Condition>& condition = ConditionOf(action);
  const values::Map empty_item;
  if (condition.has_value() &&
      !expression::Matches(*condition, before.has_value() ? *before : empty_item)) {
    return ActionError{.code = FailureCode::kConditionFailed,
                       .message = "The conditional request failed",
                       .item = std::move(prepared.written.before)};
  }
  ActionResult<std::optional<values::Map>> after = ApplyAction(action, before);
  if (auto* error = std::get_if<ActionError>(&after)) {
    return std::move(*error);
  }
  prepared.written.after = std::move(std::get<0>(after));
  const std::optional<values::Map>& changed = prepared.written.after;
  const values::Map* item = put != nullptr ? &put->item : changed.has_value() ? &*changed : nullptr;
  if (std::holds_alternative<Update>(action) && item != nullptr) {
    if (std::optional<ActionError> error = CheckIndexKeys(table, *item)) {
      return std::move(*error);
    }
  }
  const SizedItem old_item(before.has_value() ? &*before : nullptr);
  const SizedItem new_item(item);
  prepared.bytes = std::max(old_item.bytes, new_item.bytes);
  prepared.written.consumed = {
      .table = table.name, .writes = true, .table_units = WriteUnits(prepared.bytes)};
  if (!std::holds_alternative<ConditionCheck>(action)) {
    AddItemChange(table, storage_key, old_item, new_item, write_set);
    AddSecondaryUpdates(table, old_item.item, item, buffer, write_set, prepared.written.consumed);
    if (table.has_enabled_stream()) {
      AddStreamRecord(table, storage_key, {.before = old_item.item, .after = item}, write_set);
    }
  }
  return prepared;
}

}  // namespace holdfast::items
