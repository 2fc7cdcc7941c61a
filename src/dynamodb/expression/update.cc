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

Error WrongType() {
  return Wrong("An operand in the update expression has an incorrect data type");
}
Error NoAttribute() {
  return Wrong("The provided expression refers to an attribute that does not exist in the item");
}
Error WrongPath() {
  return Wrong("The document path provided in the update expression is invalid for update");
}

// ---- Terms.

Result<Value> Evaluate(const Term& term, const Map& item);

// A term where it lies in the item or in the update, if it does. Else it is made.
class Evaluated {
 public:
  Evaluated(const Term& term, const Map& item) {
    if (const auto* const value = std::get_if<Value>(&term.what)) {
      value_ = value;
    } else if (const auto* const path = std::get_if<Path>(&term.what)) {
      value_ = Find(item, *path);
      if (value_ == nullptr) {
        status_ = NoAttribute();
      }
    } else {
      Result<Value> made = Evaluate(term, item);
      if (made) {
        made_ = std::move(*made);
        value_ = &made_;
      } else {
        status_ = made.error();
      }
    }
  }
  Evaluated(const Evaluated&) = delete;
  Evaluated& operator=(const Evaluated&) = delete;

  const Status& status() const { return status_; }
  template <typename T>
  const T* As() const {
    return value_->As<T>();
  }
  Value Take() {
    if (value_ == &made_) {
      return std::move(made_);
    }
    return *value_;
  }

 private:
  const Value* value_ = nullptr;
  Value made_;
  Status status_;
};

Result<Value> Calculate(const Decimal& a, const Decimal& b, bool minus) {
  const auto result = minus ? Decimal::Subtract(a, b) : Decimal::Add(a, b);
  if (const auto* const fault = std::get_if<values::NumberFault>(&result)) {
    return Wrong(values::Describe(*fault, {}));
  }
  return Value{std::get<Decimal>(result)};
}

// Of the two parts of a sum or a list.
template <typename T, typename Function>
Result<Value> Combine(const std::vector<Term>& parts, const Map& item, Function function) {
  Evaluated first(parts[0], item);
  if (!first.status()) {
    return first.status().error();
  }
  Evaluated second(parts[1], item);
  if (!second.status()) {
    return second.status().error();
  }
  if (first.As<T>() == nullptr || second.As<T>() == nullptr) {
    return WrongType();
  }
  return function(first, second);
}

Result<Value> Evaluate(const Term& term, const Map& item) {
  if (const auto* const choice = std::get_if<IfNotExists>(&term.what)) {
    const Value* const value = Find(item, choice->path);
    return value != nullptr ? Result<Value>(*value) : Evaluate(choice->otherwise.front(), item);
  }
  if (const auto* const sum = std::get_if<Sum>(&term.what)) {
    return Combine<Decimal>(sum->parts, item, [&](Evaluated& a, Evaluated& b) {
      return Calculate(*a.As<Decimal>(), *b.As<Decimal>(), sum->minus);
    });
  }
  if (const auto* const join = std::get_if<Join>(&term.what)) {
    return Combine<List>(join->parts, item, [](Evaluated& a, Evaluated& b) -> Result<Value> {
      Value joined = a.Take();
      const List& more = *b.As<List>();
      joined.As<List>()->insert(joined.As<List>()->end(), more.begin(), more.end());
      return joined;
    });
  }
  Evaluated plain(term, item);
  return plain.status() ? Result<Value>(plain.Take()) : plain.status().error();
}

// ---- Places.

// Where something lies, or will lie, in the map or list that is there for it.
class Place {
 public:
  // An item of lists that are too short is their next one.
  Place(Map& item, const Path& path) : path_(path), map_(&item) {
    for (std::size_t i = 0; i < path.steps.size(); ++i) {
      Value* const value = Here();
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

  // Null: nothing yet.
  Value* Here() {
    if (map_ != nullptr) {
      return map_->Find(name());
    }
    return list_ != nullptr && index() < list_->size() ? &(*list_)[index()] : nullptr;
  }
  void Set(Value value) {
    if (map_ != nullptr) {
      map_->Set(name(), std::move(value));
    } else if (Value* const here = Here()) {
      *here = std::move(value);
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
  const std::variant<std::string, std::uint32_t>* step_ = nullptr;  // null: the attribute
  Map* map_;
  List* list_ = nullptr;
};

// ---- Amounts.

template <typename Set>
void Merge(Value& value, const Value& amount) {
  if (auto* const set = value.As<Set>()) {
    auto& members = set->members;
    const auto& more = amount.As<Set>()->members;
    const auto old = static_cast<std::ptrdiff_t>(members.size());
    members.insert(members.end(), more.begin(), more.end());
    std::inplace_merge(members.begin(), members.begin() + old, members.end());
    members.erase(std::unique(members.begin(), members.end()), members.end());
  }
}

// True: no member is left, which no set can be.
template <typename Set>
bool Reduce(Value& value, const Value& amount) {
  auto* const set = value.As<Set>();
  if (set == nullptr) {
    return false;
  }
  std::erase_if(set->members, [&less = amount.As<Set>()->members](const auto& member) {
    return std::binary_search(less.begin(), less.end(), member);
  });
  return set->members.empty();
}

// Of the same type.
Status AddTo(Value& value, const Value& amount) {
  if (const auto* const number = value.As<Decimal>()) {
    Result<Value> sum = Calculate(*number, *amount.As<Decimal>(), false);
    if (!sum) {
      return sum.error();
    }
    value = std::move(*sum);
  } else if (auto* const list = value.As<List>()) {
    const List& more = *amount.As<List>();
    list->insert(list->end(), more.begin(), more.end());
  } else {
    Merge<values::StringSet>(value, amount);
    Merge<values::NumberSet>(value, amount);
    Merge<values::BinarySet>(value, amount);
  }
  return {};
}

// ---- Changes, in an order in which none moves what another one is about: indexes are those that
// the item had at first.

bool Precedes(const Path& a, const Path& b) {
  return std::tie(a.attribute, a.steps) < std::tie(b.attribute, b.steps);
}

class Changes {
 public:
  Changes(const Update& update, Map& item)
      : update_(update), item_(item), existed_(!item.empty()) {}

  Status Take();
  Status Make();

 private:
  struct Write {
    const Path* path;
    Value value;
  };

  Status Add(const Amount& amount);
  Status Erase(const Amount& amount);
  Status Remove(const Path& path);

  Error Mismatch() const {
    return update_.legacy ? Wrong("Type mismatch for attribute to update") : WrongType();
  }

  const Update& update_;
  Map& item_;
  const bool existed_;
  std::vector<Write> writes_;
  std::vector<const Path*> removals_;  // of what is there
};

Status Changes::Take() {
  writes_.reserve(update_.set.size());
  for (const Assignment& assignment : update_.set) {
    Result<Value> value = Evaluate(assignment.value, item_);
    if (!value) {
      return value.error();
    }
    writes_.push_back({&assignment.path, std::move(*value)});
  }
  Status status;
  for (auto amount = update_.add.begin(); status && amount != update_.add.end(); ++amount) {
    status = Add(*amount);
  }
  for (auto amount = update_.erase.begin(); status && amount != update_.erase.end(); ++amount) {
    status = Erase(*amount);
  }
  for (auto path = update_.remove.begin(); status && path != update_.remove.end(); ++path) {
    status = Remove(*path);
  }
  return status;
}

Status Changes::Add(const Amount& amount) {
  Place place(item_, amount.path);
  if (!place.exists()) {
    return WrongPath();
  }
  if (Value* const value = place.Here()) {
    return value->type() == amount.value.type() ? AddTo(*value, amount.value) : Mismatch();
  }
  writes_.push_back({&amount.path, amount.value});
  return {};
}

Status Changes::Erase(const Amount& amount) {
  Place place(item_, amount.path);
  if (!place.exists()) {
    return WrongPath();
  }
  Value* const value = place.Here();
  if (value == nullptr) {
    return {};
  }
  if (value->type() != amount.value.type()) {
    return Mismatch();
  }
  if (Reduce<values::StringSet>(*value, amount.value) ||
      Reduce<values::NumberSet>(*value, amount.value) ||
      Reduce<values::BinarySet>(*value, amount.value)) {
    removals_.push_back(&amount.path);
  }
  return {};
}

Status Changes::Remove(const Path& path) {
  Place place(item_, path);
  if (!place.exists()) {
    return existed_ ? Status(WrongPath()) : Status();
  }
  if (place.Here() != nullptr) {
    removals_.push_back(&path);
  }
  return {};
}

Status Changes::Make() {
  if (writes_.size() > 1) {
    std::sort(writes_.begin(), writes_.end(),
              [](const Write& a, const Write& b) { return Precedes(*a.path, *b.path); });
  }
  for (Write& write : writes_) {
    Place place(item_, *write.path);
    if (!place.exists()) {
      return WrongPath();
    }
    place.Set(std::move(write.value));
  }
  std::sort(removals_.begin(), removals_.end(),
            [](const Path* a, const Path* b) { return Precedes(*b, *a); });
  for (const Path* const path : removals_) {
    if (Place place(item_, *path); place.exists()) {
      place.Remove();
    }
  }
  return {};
}

}  // namespace

Status Apply(const Update& update, Map& item) {
  Changes changes(update, item);
  const Status status = changes.Take();
  return status ? changes.Make() : status;
}

std::vector<Path> TargetsOf(const Update& update) {
  std::vector<Path> targets;
  targets.reserve(update.set.size() + update.remove.size() + update.add.size());
  for (const Assignment& assignment : update.set) {
    targets.push_back(assignment.path);
  }
  targets.insert(targets.end(), update.remove.begin(), update.remove.end());
  for (const auto* const amounts : {&update.add, &update.erase}) {
    for (const Amount& amount : *amounts) {
      targets.push_back(amount.path);
    }
  }
  return targets;
}

}  // namespace holdfast::expression
