// Applies a parsed update expression to an item.
#include "dynamodb/expression/update.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>

#include "dynamodb/expression/errors.h"

namespace holdfast::expression {
namespace {

using values::Decimal;
using values::List;
using values::Map;
using values::Value;

Error DataTypeError() {
  return ValidationError("An operand in the update expression has an incorrect data type");
}
Error MissingAttributeError() {
  return ValidationError(
      "The provided expression refers to an attribute that does not exist in the item");
}
Error InvalidPathError() {
  return ValidationError(
      "The document path provided in the update expression is invalid for update");
}

// ---- Terms.

Result<Value> Evaluate(const Term& term, const Map& item);

// The value of a term. It points into the item or the update if possible, and otherwise owns the
// computed value.
class TermValue {
 public:
  TermValue(const Term& term, const Map& item) {
    if (const auto* const value = std::get_if<Value>(&term.node)) {
      value_ = value;
    } else if (const auto* const path = std::get_if<Path>(&term.node)) {
      value_ = Find(item, *path);
      if (value_ == nullptr) {
        status_ = MissingAttributeError();
      }
    } else {
      Result<Value> computed = Evaluate(term, item);
      if (computed) {
        computed_ = std::move(*computed);
        value_ = &computed_;
      } else {
        status_ = computed.error();
      }
    }
  }
  TermValue(const TermValue&) = delete;
  TermValue& operator=(const TermValue&) = delete;

  const Status& status() const { return status_; }
  template <typename T>
  const T* As() const {
    return value_->As<T>();
  }
  Value Take() {
    if (value_ == &computed_) {
      return std::move(computed_);
    }
    return *value_;
  }

 private:
  const Value* value_ = nullptr;
  Value computed_;
  Status status_;
};

Result<Value> Calculate(const Decimal& a, const Decimal& b, bool minus) {
  const auto result = minus ? Decimal::Subtract(a, b) : Decimal::Add(a, b);
  if (const auto* const error = std::get_if<values::NumberError>(&result)) {
    return ValidationError(values::ErrorMessage(*error, {}));
  }
  return Value{std::get<Decimal>(result)};
}

// Evaluates the two operands of a sum or list_append, checks that both have type T, and passes them
// to `function`.
template <typename T, typename Function>
Result<Value> Combine(const std::vector<Term>& parts, const Map& item, Function function) {
  TermValue first(parts[0], item);
  if (!first.status()) {
    return first.status().error();
  }
  TermValue second(parts[1], item);
  if (!second.status()) {
    return second.status().error();
  }
  if (first.As<T>() == nullptr || second.As<T>() == nullptr) {
    return DataTypeError();
  }
  return function(first, second);
}

Result<Value> Evaluate(const Term& term, const Map& item) {
  if (const auto* const choice = std::get_if<IfNotExists>(&term.node)) {
    const Value* const value = Find(item, choice->path);
    return value != nullptr ? Result<Value>(*value) : Evaluate(choice->otherwise.front(), item);
  }
  if (const auto* const sum = std::get_if<Sum>(&term.node)) {
    return Combine<Decimal>(sum->parts, item, [&](TermValue& a, TermValue& b) {
      return Calculate(*a.As<Decimal>(), *b.As<Decimal>(), sum->minus);
    });
  }
  if (const auto* const append = std::get_if<ListAppend>(&term.node)) {
    return Combine<List>(append->parts, item, [](TermValue& a, TermValue& b) -> Result<Value> {
      Value joined = a.Take();
      const List& more = *b.As<List>();
      joined.As<List>()->insert(joined.As<List>()->end(), more.begin(), more.end());
      return joined;
    });
  }
  TermValue plain(term, item);
  return plain.status() ? Result<Value>(plain.Take()) : plain.status().error();
}

// ---- Slots.

// The position that a path addresses in its parent map or list. The parent must exist, but the slot
// may be empty.
class Slot {
 public:
  // An index past the end of a list addresses the position after its last element.
  Slot(Map& item, const Path& path) : path_(path), map_(&item) {
    for (std::size_t i = 0; i < path.steps.size(); ++i) {
      Value* const value = Get();
      map_ = value == nullptr ? nullptr : value->As<Map>();
      list_ = value == nullptr ? nullptr : value->As<List>();
      step_ = &path.steps[i];
      if (std::holds_alternative<std::string>(*step_) ? map_ == nullptr : list_ == nullptr) {
        map_ = nullptr;
        list_ = nullptr;
        return;
      }
    }
  }

  bool exists() const { return map_ != nullptr || list_ != nullptr; }

  // Returns null if the slot is empty.
  Value* Get() {
    if (map_ != nullptr) {
      return map_->Find(name());
    }
    return list_ != nullptr && index() < list_->size() ? &(*list_)[index()] : nullptr;
  }
  void Set(Value value) {
    if (map_ != nullptr) {
      map_->Set(name(), std::move(value));
    } else if (Value* const existing = Get()) {
      *existing = std::move(value);
    } else {
      list_->push_back(std::move(value));
    }
  }
  void Remove() {
    if (map_ != nullptr) {
      map_->Erase(name());
    } else if (index() < list_->size()) {
      list_->erase(list_->begin() + index());
    }
  }

 private:
  const std::string& name() const {
    return step_ == nullptr ? path_.attribute : std::get<std::string>(*step_);
  }
  std::uint32_t index() const { return std::get<std::uint32_t>(*step_); }

  const Path& path_;
  // The last step of the path, or null for a top-level attribute.
  const std::variant<std::string, std::uint32_t>* step_ = nullptr;
  Map* map_;
  List* list_ = nullptr;
};

// ---- ADD and DELETE.

template <typename Set>
void MergeSet(Value& value, const Value& operand) {
  if (auto* const set = value.As<Set>()) {
    auto& members = set->members;
    const auto& more = operand.As<Set>()->members;
    const auto old = static_cast<std::ptrdiff_t>(members.size());
    members.insert(members.end(), more.begin(), more.end());
    std::inplace_merge(members.begin(), members.begin() + old, members.end());
    members.erase(std::unique(members.begin(), members.end()), members.end());
  }
}

// Returns true if no member is left. The caller must then remove the set, since sets cannot be
// empty.
template <typename Set>
bool SubtractSet(Value& value, const Value& operand) {
  auto* const set = value.As<Set>();
  if (set == nullptr) {
    return false;
  }
  std::erase_if(set->members, [&less = operand.As<Set>()->members](const auto& member) {
    return std::binary_search(less.begin(), less.end(), member);
  });
  return set->members.empty();
}

// Both values must have the same type.
Status AddTo(Value& value, const Value& operand) {
  if (const auto* const number = value.As<Decimal>()) {
    Result<Value> sum = Calculate(*number, *operand.As<Decimal>(), false);
    if (!sum) {
      return sum.error();
    }
    value = std::move(*sum);
  } else if (auto* const list = value.As<List>()) {
    const List& more = *operand.As<List>();
    list->insert(list->end(), more.begin(), more.end());
  } else {
    MergeSet<values::StringSet>(value, operand);
    MergeSet<values::NumberSet>(value, operand);
    MergeSet<values::BinarySet>(value, operand);
  }
  return {};
}

// ---- Applying an update. List indexes refer to the original item, so changes are made in an order
// in which none shifts the target of another.

bool Precedes(const Path& a, const Path& b) {
  return std::tie(a.attribute, a.steps) < std::tie(b.attribute, b.steps);
}

class UpdateApplier {
 public:
  UpdateApplier(const Update& update, Map& item)
      : update_(update), item_(item), existed_(!item.empty()) {}

  Status Prepare();
  Status Finish();

 private:
  struct Write {
    const Path* path;
    Value value;
  };

  Status Add(const PathValue& operand);
  Status Erase(const PathValue& operand);
  Status Remove(const Path& path);

  Error TypeMismatchError() const {
    return update_.legacy ? ValidationError("Type mismatch for attribute to update")
                          : DataTypeError();
  }

  const Update& update_;
  Map& item_;
  const bool existed_;
  std::vector<Write> writes_;
  std::vector<const Path*> removals_;  // paths that exist in the item
};

Status UpdateApplier::Prepare() {
  writes_.reserve(update_.set.size());
  std::size_t bytes = 0;
  for (const Assignment& assignment : update_.set) {
    // A short expression can copy a large attribute hundreds of times, so stop as soon as the
    // values no longer fit into an item. The caller checks the size of the result.
    bytes += writes_.empty() ? 0 : values::SizeOf(writes_.back().value);
    if (bytes > values::kItemBytesMax) {
      return ValidationError("Item size to update has exceeded the maximum allowed size");
    }
    Result<Value> value = Evaluate(assignment.value, item_);
    if (!value) {
      return value.error();
    }
    writes_.push_back({&assignment.path, std::move(*value)});
  }
  Status status;
  for (auto operand = update_.add.begin(); status && operand != update_.add.end(); ++operand) {
    status = Add(*operand);
  }
  for (auto operand = update_.erase.begin(); status && operand != update_.erase.end(); ++operand) {
    status = Erase(*operand);
  }
  for (auto path = update_.remove.begin(); status && path != update_.remove.end(); ++path) {
    status = Remove(*path);
  }
  return status;
}

Status UpdateApplier::Add(const PathValue& operand) {
  Slot slot(item_, operand.path);
  if (!slot.exists()) {
    return InvalidPathError();
  }
  if (Value* const value = slot.Get()) {
    return value->type() == operand.value.type() ? AddTo(*value, operand.value)
                                                 : TypeMismatchError();
  }
  writes_.push_back({&operand.path, operand.value});
  return {};
}

Status UpdateApplier::Erase(const PathValue& operand) {
  Slot slot(item_, operand.path);
  if (!slot.exists()) {
    return InvalidPathError();
  }
  Value* const value = slot.Get();
  if (value == nullptr) {
    return {};
  }
  if (value->type() != operand.value.type()) {
    return TypeMismatchError();
  }
  if (SubtractSet<values::StringSet>(*value, operand.value) ||
      SubtractSet<values::NumberSet>(*value, operand.value) ||
      SubtractSet<values::BinarySet>(*value, operand.value)) {
    removals_.push_back(&operand.path);
  }
  return {};
}

Status UpdateApplier::Remove(const Path& path) {
  Slot slot(item_, path);
  if (!slot.exists()) {
    return existed_ ? Status(InvalidPathError()) : Status();
  }
  if (slot.Get() != nullptr) {
    removals_.push_back(&path);
  }
  return {};
}

Status UpdateApplier::Finish() {
  if (writes_.size() > 1) {
    std::sort(writes_.begin(), writes_.end(),
              [](const Write& a, const Write& b) { return Precedes(*a.path, *b.path); });
  }
  for (Write& write : writes_) {
    Slot slot(item_, *write.path);
    if (!slot.exists()) {
      return InvalidPathError();
    }
    slot.Set(std::move(write.value));
  }
  std::sort(removals_.begin(), removals_.end(),
            [](const Path* a, const Path* b) { return Precedes(*b, *a); });
  for (const Path* const path : removals_) {
    if (Slot slot(item_, *path); slot.exists()) {
      slot.Remove();
    }
  }
  return {};
}

void VisitOperands(const Term& term, const std::function<void(const Path&)>& visit) {
  std::visit(Overloaded{[&](const Path& path) { visit(path); }, [](const Value& /*value*/) {},
                        [&](const IfNotExists& fallback) {
                          visit(fallback.path);
                          VisitOperands(fallback.otherwise.front(), visit);
                        },
                        [&](const auto& pair) {
                          VisitOperands(pair.parts.front(), visit);
                          VisitOperands(pair.parts.back(), visit);
                        }},
             term.node);
}

}  // namespace

Status Apply(const Update& update, Map& item) {
  UpdateApplier applier(update, item);
  const Status status = applier.Prepare();
  return status ? applier.Finish() : status;
}

std::vector<Path> UpdatedPaths(const Update& update) {
  std::vector<Path> targets;
  targets.reserve(update.set.size() + update.remove.size() + update.add.size());
  for (const Assignment& assignment : update.set) {
    targets.push_back(assignment.path);
  }
  targets.insert(targets.end(), update.remove.begin(), update.remove.end());
  for (const auto* const operands : {&update.add, &update.erase}) {
    for (const PathValue& operand : *operands) {
      targets.push_back(operand.path);
    }
  }
  return targets;
}

void ForEachPath(const Update& update, const std::function<void(const Path&)>& visit) {
  for (const Assignment& assignment : update.set) {
    visit(assignment.path);
    VisitOperands(assignment.value, visit);
  }
  for (const Path& path : update.remove) {
    visit(path);
  }
  for (const auto* const operands : {&update.add, &update.erase}) {
    for (const PathValue& operand : *operands) {
      visit(operand.path);
    }
  }
}

}  // namespace holdfast::expression
