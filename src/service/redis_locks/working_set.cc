// Tracks the reads and changes of one Redis command, and decides which keys the client may change.
#include "service/redis_locks/working_set.h"

#include <algorithm>
#include <utility>

#include "common/base/lock_name.h"

namespace holdfast::redis_locks {

using core::KeyStatus;

WorkingSet::Key WorkingSet::Find(std::string_view key) {
  // This is a fast path: most commands use one key, and most keys need no escaping.
  if (!entries_.empty() && entries_.front().resource == key &&
      key.find('%') == std::string_view::npos) {
    return 0;
  }
  if (key.empty() || key.size() > kLockKeyBytesMax) {
    return kNoLock;
  }
  std::string resource = LockNameOfKey(key);
  for (Key known = 0; known < entries_.size(); ++known) {
    if (entries_[known].resource == resource) {
      return known;
    }
  }
  if (entries_.size() == core::kKeysAtOnceMax) {
    has_too_many_keys_ = true;
    return kNoLock;
  }
  entries_.push_back({std::move(resource)});
  return entries_.size() - 1;
}

const WorkingSet::Change* WorkingSet::LastChange(Key key) const {
  const auto found = std::find_if(changes_.rbegin(), changes_.rend(),
                                  [&](const Change& change) { return change.key == key; });
  return found == changes_.rend() ? nullptr : &*found;
}

bool WorkingSet::Exists(Key key) {
  if (key == kNoLock) {
    return false;
  }
  entries_[key].was_checked = true;
  const Change* change = LastChange(key);
  const bool exists = change != nullptr ? change->value.has_value()
                                        : entries_[key].state.status != KeyStatus::kFree;
  needs_fresh_read_ = needs_fresh_read_ || !exists;
  return exists;
}

std::string WorkingSet::Peek(Key key) const {
  if (const Change* change = LastChange(key)) {
    return *change->value;
  }
  const core::KeyState& state = entries_[key].state;
  return state.status >= KeyStatus::kNative ? "holdfast:" + std::to_string(state.version.token)
                                            : state.value;
}

std::string WorkingSet::ValueOf(Key key) {
  RequireFreshRead();
  entries_[key].value_was_read = true;
  return Peek(key);
}

bool WorkingSet::Equals(Key key, std::string_view value) {
  RequireFreshRead();
  if (!Exists(key) || Peek(key) != value) {
    return false;
  }
  entries_[key].value_was_read = true;
  return true;
}

Duration WorkingSet::TimeToLive(Key key) {
  RequireFreshRead();
  const Change* change = LastChange(key);
  return change == nullptr ? entries_[key].state.left
                           : core::KeyStep{.ttl = change->ttl}.Lifetime();
}

Duration WorkingSet::TtlToKeep(Key key) {
  if (!Exists(key)) {
    return {};
  }
  if (const Change* change = LastChange(key)) {
    return change->ttl;
  }
  const Duration left = entries_[key].state.left;
  return core::IsEndless(left) ? Duration{} : std::max(left, core::kKeyTtlMin);
}

core::Token WorkingSet::TokenOf(Key key) {
  const core::KeyState& state = entries_[key].state;
  const bool replaced = LastChange(key) != nullptr && Peek(key) != state.value;
  return replaced || state.status == KeyStatus::kDelayed ? 0 : VersionOf(key).token;
}

core::KeyVersion WorkingSet::VersionOf(Key key) {
  RequireFreshRead();
  return key == kNoLock ? core::KeyVersion() : entries_[key].state.version;
}

// A library that deletes a key without reading it assumes that the key is its own. That is allowed
// only for the identity and address that acquired it.
bool WorkingSet::MayChange(Key key) {
  const core::KeyState& state = entries_[key].state;
  // An agent removes the owner from the keys of an identity that has `any_address`.
  const bool address_matches =
      state.owner == client_.owner || client_.any_address || state.owner.empty();
  if (state.status >= KeyStatus::kNative) {
    NoteRefusal(Refusal::kNativeLock, "no Redis command can change the lock of a native client",
                key);
    return false;
  }
  if (state.status == KeyStatus::kFree || entries_[key].value_was_read) {
    return true;
  }
  if (state.principal != client_.principal) {
    NoteRefusal(
        Refusal::kOtherIdentity,
        "the command does not check the value of a lock that was acquired by the identity " +
            state.principal,
        key);
    return false;
  }
  if (!address_matches) {
    NoteRefusal(Refusal::kOtherAddress,
                "the command does not check the value of a lock that was acquired by " +
                    state.owner + "; see any_address",
                key);
  }
  return address_matches;
}

bool WorkingSet::Put(Key key, std::string_view value, Duration ttl) {
  RequireFreshRead();
  if (!MayChange(key)) {
    return false;
  }
  if (entries_[key].state.status == KeyStatus::kEnding) {
    for (Entry& entry : entries_) {
      entry.state.status =
          entry.state.status == KeyStatus::kEnding ? KeyStatus::kNative : entry.state.status;
    }
    NoteRefusal(Refusal::kNotExtendable,
                "the lock is being broken, has reached hold_max, or was restored from a backup",
                key);
    needs_rerun_ = true;
    return false;
  }
  changes_.push_back({key, std::string(value), ttl});
  return true;
}

bool WorkingSet::PutKeepingTtl(Key key, std::string_view value) {
  const Change* last = LastChange(key);
  const bool keeps_deadline = Exists(key) && (last == nullptr || last->keeps_deadline);
  if (!Put(key, value, TtlToKeep(key))) {
    return false;
  }
  changes_.back().keeps_deadline = keeps_deadline;
  return true;
}

bool WorkingSet::IsKnown(Key key) {
  return key != kNoLock && entries_[key].was_checked &&
         (entries_[key].value_was_read || LastChange(key) != nullptr || !Exists(key));
}

bool WorkingSet::SetTtl(Key key, Duration ttl) {
  return Exists(key) && Put(key, Peek(key), ttl);
}

bool WorkingSet::Erase(Key key) {
  RequireFreshRead();
  if (!Exists(key) || !MayChange(key)) {
    return false;
  }
  changes_.push_back({key, std::nullopt, {}});
  return true;
}

void WorkingSet::Publish(std::string_view channel, std::string_view message) {
  changes_.push_back(
      {kNoLock, std::string(message), {}, core::KeyAction::kPublish, LockNameOfKey(channel)});
}

void WorkingSet::DrawToken(Key counter) {
  changes_.push_back({kNoLock, "", {}, core::KeyAction::kDrawToken, entries_[counter].resource});
}

bool WorkingSet::draws_token() const {
  return std::any_of(changes_.begin(), changes_.end(), [](const Change& change) {
    return change.action == core::KeyAction::kDrawToken;
  });
}

bool WorkingSet::SetsValueWithPrefix(std::string_view prefix) const {
  return std::any_of(changes_.begin(), changes_.end(), [&](const Change& change) {
    return change.key != kNoLock && change.value.has_value() && change.value->starts_with(prefix) &&
           &change == LastChange(change.key);
  });
}

void WorkingSet::NoteRefusal(Refusal reason, std::string_view detail, Key key) {
  if (refusal_.reason == Refusal::kNone) {
    refusal_ = {reason, std::string(detail), key < entries_.size() ? entries_[key].resource : ""};
  }
}

void WorkingSet::UpdateLastLock(AcquiredLock& last) const {
  if (draws_token()) {
    last.resource.clear();
  }
  for (const Change& change : changes_) {
    if (change.key == kNoLock) {
      continue;
    }
    const Entry& entry = entries_[change.key];
    if (!change.value.has_value()) {
      if (entry.resource == last.resource) {
        last.resource.clear();
      }
    } else if (entry.state.status == KeyStatus::kFree || entry.resource == last.resource) {
      last.resource = entry.resource;
      last.value = *change.value;
    }
  }
}

void WorkingSet::BeginRun() {
  // A rerun only repeats the refusal of the run before it, in the way that the library expects.
  if (!needs_rerun_) {
    refusal_.reason = Refusal::kNone;
  }
  changes_.clear();
  needs_rerun_ = false;
  needs_fresh_read_ = false;
  for (Entry& entry : entries_) {
    entry.was_checked = false;
    entry.value_was_read = false;
  }
}

std::vector<std::string> WorkingSet::Resources() const {
  std::vector<std::string> resources;
  resources.reserve(entries_.size());
  for (const Entry& entry : entries_) {
    resources.push_back(entry.resource);
  }
  return resources;
}

void WorkingSet::SetKeyStates(std::vector<core::KeyState>&& states) {
  states.resize(entries_.size());
  for (read_count_ = 0; read_count_ < entries_.size(); ++read_count_) {
    entries_[read_count_].state = std::move(states[read_count_]);
  }
}

std::vector<core::KeyStep> WorkingSet::BuildSteps() const {
  std::vector<core::KeyStep> steps;
  for (Key key = 0; key < entries_.size() && !changes_.empty(); ++key) {
    const core::KeyState& state = entries_[key].state;
    const Change* change = LastChange(key);
    core::KeyStep& step = steps.emplace_back(core::KeyStep{entries_[key].resource, state.version});
    const bool held = state.status != KeyStatus::kFree;
    if (change == nullptr || !change->value.has_value()) {
      step.action = change != nullptr && held ? core::KeyAction::kEnd : core::KeyAction::kKeep;
      continue;
    }
    step.ttl = change->ttl;
    // A different value may belong to a different holder, which must get a new token.
    if (held && change->value == state.value && change->keeps_deadline) {
      step = {step.resource, step.seen};
    } else if (held && change->value == state.value) {
      step.action = core::KeyAction::kSetTtl;
    } else {
      step.action = core::KeyAction::kGrant;
      step.value = *change->value;
    }
  }
  std::sort(steps.begin(), steps.end(),
            [](const auto& a, const auto& b) { return a.resource < b.resource; });
  for (const Change& change : changes_) {
    if (change.action.has_value()) {
      steps.push_back({change.resource, {}, *change.action, *change.value});
    }
  }
  return steps;
}

}  // namespace holdfast::redis_locks
