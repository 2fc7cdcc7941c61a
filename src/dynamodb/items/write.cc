#include "dynamodb/items/write.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "common/base/overloaded.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

const std::optional<expression::Condition>& ConditionOf(const Action& action) {
  return std::visit(
      [](const auto& any) -> const auto& { return any.condition; }, action);
}

Or<std::optional<values::Map>> Stored(const std::string& place, const Turn& turn) {
  Result<std::optional<std::string>> bytes = turn.Get(place);
  if (!bytes.ok()) {
    return Fault{.why = Refusal::kStorage, .message = bytes.error().message};
  }
  if (!bytes->has_value()) {
    return std::optional<values::Map>();
  }
  std::optional<values::Map> item = values::Decode(**bytes);
  if (!item.has_value()) {
    return Fault{.why = Refusal::kStorage, .message = "a stored item is damaged"};
  }
  return item;
}

std::optional<Fault> CheckTargets(const Table& table, const expression::Update& update) {
  for (const expression::Path& path : expression::TargetsOf(update)) {
    if (path.attribute == table.key.partition.name ||
        (table.key.sort.has_value() && path.attribute == table.key.sort->name)) {
      return Fault{.message = fmt::format(
                       "One or more parameter values were invalid: Cannot update attribute {}. "
                       "This attribute is part of the key",
                       path.attribute),
                   .whole = true};
    }
  }
  return std::nullopt;
}

bool OnlyRemoves(const expression::Update& update) {
  return update.set.empty() && update.add.empty() &&
         !(update.remove.empty() && update.erase.empty());
}

// Nothing: there is no item behind it.
Or<std::optional<values::Map>> Updated(const Update& request,
                                       const std::optional<values::Map>& before) {
  if (!before.has_value() && OnlyRemoves(request.update)) {
    return std::optional<values::Map>();
  }
  // What is not there has no key that an expression could see.
  values::Map item;
  if (before.has_value()) {
    item.Reserve(before->size() + request.update.set.size());
    item = *before;
  }
  if (const Status applied = expression::Apply(request.update, item); !applied.ok()) {
    return Fault{.message = applied.error().message};
  }
  for (const values::Attribute& part : request.key) {
    item.Set(part.name, part.value);
  }
  if (values::SizeOf(item) > values::kItemBytesMax) {
    return Fault{.message = "Item size to update has exceeded the maximum allowed size"};
  }
  for (const values::Attribute& attribute : item) {
    if (values::DepthOf(attribute.value) > values::kDepthMax) {
      return Fault{.message = "Nesting Levels have exceeded supported limits"};
    }
  }
  return std::optional(std::move(item));
}

Or<std::optional<values::Map>> After(const Action& action,
                                     const std::optional<values::Map>& before) {
  using Item = std::optional<values::Map>;
  return std::visit(Overloaded{[](const Put& put) { return Or<Item>(Item(put.item)); },
                               [&](const Update& update) { return Updated(update, before); },
                               [](const Delete& /*one*/) { return Or<Item>(Item()); },
                               [&](const Check& /*one*/) { return Or<Item>(before); }},
                    action);
}

void DraftChange(const Table& table, const std::string& place, const Decided& decided,
                 std::size_t before_bytes, std::size_t after_bytes, Draft& draft) {
  const std::optional<values::Map>& before = decided.written.before;
  const std::optional<values::Map>& after = decided.written.after;
  if (after.has_value()) {
    draft.Put(place, values::Encode(*after, after_bytes));
  } else if (before.has_value()) {
    draft.Erase(place);
  }
  draft.Grow(table.id, 0, (after.has_value() ? 1 : 0) - (before.has_value() ? 1 : 0),
             static_cast<std::int64_t>(after_bytes) - static_cast<std::int64_t>(before_bytes));
}

}  // namespace

const std::string& TableOf(const Action& action) {
  return std::visit([](const auto& any) -> const std::string& { return any.table; }, action);
}

Or<std::string> PlaceOf(const Table& table, const Action& action) {
  const auto of_key = [&table](const auto& any) { return PlaceOfKey(table, any.key); };
  return std::visit(
      Overloaded{[&table](const Put& put) -> Or<std::string> {
                   if (values::SizeOf(put.item) > values::kItemBytesMax) {
                     return Fault{.message = "Item size has exceeded the maximum allowed size",
                                  .whole = true};
                   }
                   Or<std::string> place = PlaceOfItem(table, put.item);
                   if (std::holds_alternative<std::string>(place)) {
                     if (std::optional<Fault> fault = CheckIndexKeys(table, put.item)) {
                       return std::move(*fault);
                     }
                   }
                   return place;
                 },
                 [&](const Update& update) -> Or<std::string> {
                   if (std::optional<Fault> fault = CheckTargets(table, update.update)) {
                     return std::move(*fault);
                   }
                   return of_key(update);
                 },
                 of_key},
      action);
}

Or<Decided> Decide(const Table& table, const Action& action, const std::string& place,
                   const Turn& turn) {
  const auto* put = std::get_if<Put>(&action);
  Or<std::optional<values::Map>> stored =
      put != nullptr && put->is_new ? std::optional<values::Map>() : Stored(place, turn);
  if (auto* fault = std::get_if<Fault>(&stored)) {
    return std::move(*fault);
  }
  Decided decided;
  decided.written.before = std::move(std::get<0>(stored));
  const std::optional<values::Map>& before = decided.written.before;
  const std::optional<expression::Condition>& condition = ConditionOf(action);
  const values::Map nothing;
  if (condition.has_value() &&
      !expression::Holds(*condition, before.has_value() ? *before : nothing)) {
    return Fault{.why = Refusal::kConditionFailed,
                 .message = "The conditional request failed",
                 .item = std::move(decided.written.before)};
  }
  Or<std::optional<values::Map>> after = After(action, before);
  if (auto* fault = std::get_if<Fault>(&after)) {
    return std::move(*fault);
  }
  decided.written.after = std::move(std::get<0>(after));
  const std::optional<values::Map>& item = decided.written.after;
  if (std::holds_alternative<Update>(action) && item.has_value()) {
    if (std::optional<Fault> fault = CheckIndexKeys(table, *item)) {
      return std::move(*fault);
    }
  }
  const std::size_t before_bytes = before.has_value() ? values::SizeOf(*before) : 0;
  const std::size_t after_bytes = item.has_value() ? values::SizeOf(*item) : 0;
  decided.bytes = std::max(before_bytes, after_bytes);
  decided.written.consumed = {
      .table = table.name, .writes = true, .of_table = WriteUnits(decided.bytes)};
  if (!std::holds_alternative<Check>(action)) {
    decided.draft.changes.reserve(1 + table.indexes.size());
    DraftChange(table, place, decided, before_bytes, after_bytes, decided.draft);
    AddDerived(table, before.has_value() ? &*before : nullptr, item.has_value() ? &*item : nullptr,
               turn, decided.draft, decided.written.consumed);
  }
  return decided;
}

}  // namespace holdfast::items
