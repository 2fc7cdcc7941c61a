#include "service/redis_locks/working_set.h"

#include "common/base/lock_name.h"
#include "service/core/limits.h"

namespace holdfast::redis_locks {

using core::KeyUse;

Draft::Key Draft::Find(std::string_view key) {
  // Most commands are about one key, and most keys are their own names.
  if (!entries_.empty() && entries_.front().resource == key &&
      key.find('%') == std::string_view::npos) {
    return 0;
  }
  std::string resource = LockNameOfKey(key.substr(0, core::kResourceBytesMax + 1));
  if (resource.empty() || resource.size() > core::kResourceBytesMax) {
    return kNoLock;
  }
  for (Key known = 0; known < entries_.size(); ++known) {
    if (entries_[known].resource == resource) {
      return known;
    }
  }
  if (entries_.size() == core::kKeysAtOnceMax) {
    overfull_ = true;
    return kNoLock;
  }
  entries_.push_back({std::move(resource)});
  return entries_.size() - 1;
}

const Draft::Change* Draft::LastChange(Key key) const {
  const auto found = std::find_if(changes_.rbegin(), changes_.rend(),
                                  [&](const Change& change) { return change.key == key; });
  return found == changes_.rend() ? nullptr : &*found;
}

bool Draft::Exists(Key key) {
  if (key == kNoLock) {
    return false;
  }
  entries_[key].looked = true;
  const Change* change = LastChange(key);
  const bool exists =
      change != nullptr ? change->value.has_value() : entries_[key].state.use != KeyUse::kFree;
  testifies_ = testifies_ || !exists;
  return exists;
}

std::string Draft::Peek(Key key) const {
  if (const Change* change = LastChange(key)) {
    return *change->value;
  }
  const core::KeyState& state = entries_[key].state;
  return state.use >= KeyUse::kNative ? "holdfast:" + std::to_string(state.stamp.token)
                                      : state.value;
}

std::string Draft::ValueOf(Key key) {
  Testify();
  entries_[key].compared = true;
  return Peek(key);
}

bool Draft::Equals(Key key, std::string_view value) {
  Testify();
  if (!Exists(key) || Peek(key) != value) {
    return false;
  }
  entries_[key].compared = true;
  return true;
}

Duration Draft::Left(Key key) {
  Testify();
  const Change* change = LastChange(key);
  return change == nullptr ? entries_[key].state.left
                           : core::KeyStep{.ttl = change->ttl}.Lifetime();
}

core::Token Draft::TokenOf(Key key) {
  const core::KeyState& state = entries_[key].state;
  const bool replaced = LastChange(key) != nullptr && Peek(key) != state.value;
  return replaced || state.use == KeyUse::kDelayed ? 0 : StampOf(key).token;
}

core::KeyStamp Draft::StampOf(Key key) {
  Testify();
  return key == kNoLock ? core::KeyStamp() : entries_[key].state.stamp;
}

// A library that deletes without a look means "mine". That is believed only of the one who took
// it, as far as can be told.
bool Draft::MayChange(Key key) const {
  const core::KeyState& state = entries_[key].state;
  // An agent removes the owner from the keys of an identity that has `any_address`.
  const bool address_fits =
      state.owner == asker_.owner || asker_.any_address || state.owner.empty();
  return state.use == KeyUse::kFree ||
         (state.use < KeyUse::kNative &&
          (entries_[key].compared || (state.principal == asker_.principal && address_fits)));
}

bool Draft::Put(Key key, std::string_view value, Duration ttl) {
  Testify();
  if (!MayChange(key)) {
    return false;
  }
  if (entries_[key].state.use == KeyUse::kEnding) {
    for (Entry& entry : entries_) {
      entry.state.use = entry.state.use == KeyUse::kEnding ? KeyUse::kNative : entry.state.use;
    }
    again_ = true;
    return false;
  }
  changes_.push_back({key, std::string(value), ttl});
  return true;
}

bool Draft::Knows(Key key) {
  return key != kNoLock && entries_[key].looked &&
         (entries_[key].compared || LastChange(key) != nullptr || !Exists(key));
}

bool Draft::Retime(Key key, Duration ttl) {
  return Exists(key) && Put(key, Peek(key), ttl);
}

bool Draft::Erase(Key key) {
  Testify();
  if (!Exists(key) || !MayChange(key)) {
    return false;
  }
  changes_.push_back({key, std::nullopt, {}});
  return true;
}

void Draft::BeginRun() {
  changes_.clear();
  again_ = false;
  testifies_ = false;
  for (Entry& entry : entries_) {
    entry.looked = false;
    entry.compared = false;
  }
}

std::vector<std::string> Draft::Resources() const {
  std::vector<std::string> resources;
  resources.reserve(entries_.size());
  for (const Entry& entry : entries_) {
    resources.push_back(entry.resource);
  }
  return resources;
}

void Draft::Learn(std::vector<core::KeyState>&& states) {
  states.resize(entries_.size());
  for (read_ = 0; read_ < entries_.size(); ++read_) {
    entries_[read_].state = std::move(states[read_]);
  }
}

std::vector<core::KeyStep> Draft::Steps() const {
  std::vector<core::KeyStep> steps;
  for (Key key = 0; key < entries_.size() && !changes_.empty(); ++key) {
    const core::KeyState& state = entries_[key].state;
    core::KeyStep& step = steps.emplace_back(core::KeyStep{entries_[key].resource, state.stamp});
    const Change* change = LastChange(key);
    const bool held = state.use != KeyUse::kFree;
    if (change == nullptr || !change->value.has_value()) {
      step.verb = change != nullptr && held ? core::KeyVerb::kEnd : core::KeyVerb::kKeep;
      continue;
    }
    step.ttl = change->ttl;
    // Another value may be another holder, which must not share a token with this one.
    if (held && change->value == state.value) {
      step.verb = core::KeyVerb::kRetime;
    } else {
      step.verb = core::KeyVerb::kGrant;
      step.value = *change->value;
    }
  }
  std::sort(steps.begin(), steps.end(),
            [](const auto& a, const auto& b) { return a.resource < b.resource; });
  return steps;
}

}  // namespace holdfast::redis_locks
