// The commands, queries and results for Redis locks (docs/guides/redis-clients.md). A "key" is a
// lock with a value that its holder chooses, and several keys can change atomically. This file also
// has AllotToken, which issues fencing tokens for locks that are held outside of Holdfast.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/namespaces/policy.h"
#include "service/core/terms.h"

namespace holdfast::core {

// Each database that SELECT can choose is a namespace.
inline constexpr std::int64_t kRedisDatabases = 16;
inline std::string NamespaceOfDatabase(std::int64_t database) {
  return database == 0 ? "default" : "redis-" + std::to_string(database);
}

inline constexpr std::size_t kKeysAtOnceMax = 100;
inline constexpr std::size_t kKeyValueBytesMax = 2048;
inline constexpr Duration kKeyTtlMin = Millis(100);
// No policy allows a longer expiry.
inline constexpr Duration kKeyTtlMax = 365 * Seconds(86'400);
// A key without an expiry gets this, unless its namespace allows endless locks.
inline constexpr Duration kKeyTtlDefault = Seconds(86'400);
// An endless lock is a lease of this length, so it needs no rules of its own.
inline constexpr Duration kKeyTtlEndless = 100 * kKeyTtlMax;
inline constexpr std::size_t kMessagesAtOnceMax = 16;
// Each message carries the names of all keys of its change, which may have this many bytes.
inline constexpr std::size_t kMessageKeyBytesMax = 4096;
inline constexpr std::size_t kScriptBytesMax = 16'384;
inline constexpr std::size_t kScriptsKept = 256;

// Returns whether a lease with this TTL or remaining time is an endless lock.
constexpr bool IsEndless(Duration time) {
  return time > kKeyTtlEndless / 2;
}

// The version of a key, which every change alters. It is zero for a free key.
struct KeyVersion {
  Token token = 0;
  Timestamp deadline{};
  bool operator==(const KeyVersion&) const = default;
};

enum class KeyAction : std::uint8_t {
  kKeep = 1,  // Only checks the version.
  // Grants a lease with a new token. It replaces the lease that was seen, if any.
  kGrant = 2,
  kSetTtl = 3,  // Makes the lease end after `ttl`, even if that is earlier than before.
  // Releases the lease.
  kEnd = 4,
  // Publishes the value on the channel that the resource names.
  kPublish = 5,
  // Returns a fencing token that is higher than all before the change. The resource is the name of
  // the client's counter, which is not stored.
  kDrawToken = 6,
};
constexpr bool EnumInRange(KeyAction action) {
  return action >= KeyAction::kKeep && action <= KeyAction::kDrawToken;
}
const char* KeyActionName(KeyAction action);

// A conditional change of one key.
struct KeyStep {
  std::string resource = {};
  KeyVersion seen = {};  // The key must still have this version.
  KeyAction action = KeyAction::kKeep;
  std::string value = {};  // kGrant stores these arbitrary bytes.
  Duration ttl{};          // kGrant and kSetTtl use this. It is 0 if the client set no expiry.

  bool SetsExpiry() const { return action == KeyAction::kGrant || action == KeyAction::kSetTtl; }
  bool IsAboutKey() const { return action <= KeyAction::kEnd; }
  // `endless` says whether the namespace allows endless locks.
  Duration Lifetime(bool endless = false) const {
    return ttl != Duration{} ? ttl : endless ? kKeyTtlEndless : kKeyTtlDefault;
  }
};

// Applies all steps if every key still has the version that was seen, and otherwise none.
struct ChangeKeys {
  static constexpr CommandFacts kFacts{.name = "change_keys",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .grants = true};
  // The steps about keys come first, and are sorted by resource.
  std::vector<KeyStep> steps;
  std::string owner;
  // This identifies the front's request, so that a retry after a leader change applies only once.
  ClientContext client;
  Id128 lease_id{};  // The engine generates this.

  // Derives a distinct lease id for each step.
  Id128 LeaseOf(std::size_t step) const {
    Id128 id = lease_id;
    id.back() ^= static_cast<std::uint8_t>(step);
    return id;
  }
  bool TakesSpace() const {
    return std::any_of(steps.begin(), steps.end(), [](const KeyStep& step) {
      return step.action == KeyAction::kGrant && step.seen.token == 0;
    });
  }
  const std::string* Subject() const { return steps.empty() ? nullptr : &steps.front().resource; }
  Id128& DrawnId() { return lease_id; }
};

// Stores a script in the log, so that every node can run it. Beyond kScriptsKept scripts, the
// oldest is evicted.
struct KeepScript {
  static constexpr CommandFacts kFacts{.name = "keep_script",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .in_namespace = false};
  std::string sha1;
  std::string text;

  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

// Issues the next fencing token without a lease. It is refused while the resource is locked in
// Holdfast.
struct AllotToken {
  static constexpr CommandFacts kFacts{.name = "allot_token",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kNothing,
                                       .for_users = true,
                                       .grants = true,
                                       .takes_space = true};
  std::string resource;

  const std::string* Subject() const { return &resource; }
};

// Ends the Redis locks of a namespace, in the order of their names. One command does a bounded
// amount of work, and its outcome says where the next one continues.
struct FlushKeys {
  static constexpr CommandFacts kFacts{
      .name = "flush_keys", .at_agent = AtAgent::kForward, .caller_holds = Held::kNothing};
  std::string from;  // This is the first name to look at.

  static const std::string* Subject() { return nullptr; }
};

struct KeysFlushed {
  std::uint64_t ended = 0;
  std::string next;  // This is empty if no name is left.

  static bool Succeeded() { return true; }
};

struct KeysChanged {
  bool done = false;      // This is false if a key no longer had the version that was seen.
  bool repeated = false;  // An earlier delivery of the request decided the result.
  Token token = 0;        // This is the result of a kDrawToken step.
  // The steps without an expiry got no end. It is for observers of the log, and is not sent.
  bool endless = false;

  bool Succeeded() const { return done; }
};

struct TokenAllotted {
  Token token = 0;

  static bool Succeeded() { return true; }
};

struct ReadKeys {
  static constexpr QueryFacts kFacts{.name = "read_keys", .at_agent = AtAgent::kForward};
  std::string name_space;
  std::vector<std::string> resources;
  // The leader may reply from its applied state, without confirming that it is still the leader.
  bool allow_stale = false;

  const std::string* Subject() const { return resources.empty() ? nullptr : resources.data(); }
};

// Lists one page of the names of Redis locks, in their order.
struct ScanKeys {
  static constexpr QueryFacts kFacts{.name = "scan_keys", .at_agent = AtAgent::kForward};
  std::string name_space;
  // Only names that begin with one of these are listed. They are sorted, and none begins with
  // another.
  std::vector<std::string> prefixes;
  // The page starts at this name, or at the one that `cursor` stands for.
  std::string from = {};
  // A cursor that no longer stands for a name starts the scan again, so no key is missed.
  std::uint64_t cursor = 0;
  std::uint32_t page_size = 0;

  static const std::string* Subject() { return nullptr; }
};

struct KeyNamesView {
  std::vector<std::string> names;
  // These say where the next page starts. They are empty and 0 after the last page. The cursor has
  // at most 53 bits, because some clients keep it in a floating-point number.
  std::string next;
  std::uint64_t cursor = 0;
};

struct FindScript {
  static constexpr QueryFacts kFacts{
      .name = "find_script", .at_agent = AtAgent::kHandle, .in_namespace = false};
  std::string sha1;

  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

enum class KeyStatus : std::uint8_t {
  kFree = 1,
  kHeld = 2,
  // The key is held but cannot be extended: it is being broken, has reached the hold limit, or was
  // restored from a backup.
  kEnding = 3,
  kNative = 4,   // A native client holds the lock.
  kDelayed = 5,  // The lock is in the lock-delay after a native lease.
};
constexpr bool EnumInRange(KeyStatus status) {
  return status >= KeyStatus::kFree && status <= KeyStatus::kDelayed;
}

struct KeyState {
  KeyStatus status = KeyStatus::kFree;
  KeyVersion version = {};
  // This is the time until the lease or the lock-delay ends.
  Duration left{};
  // These fields are set for kHeld and kEnding.
  std::string value = {};
  std::string principal = {};
  std::string owner = {};
};

struct KeysView {
  std::vector<KeyState> keys;  // The keys are in the order of the query.
};

struct ScriptView {
  std::optional<std::string> text;
};

Status Check(const ChangeKeys& command);
Status Check(const KeepScript& command);
Status Check(const AllotToken& command);
Status Check(const FlushKeys& command);
Status Check(const ReadKeys& query);
Status Check(const ScanKeys& query);
Status Check(const FindScript& query);

// Registers these messages with the core. The order of the types is part of the stored format.
struct KeyMessages {
  static constexpr std::uint32_t kPart = 2;
  static constexpr std::uint32_t kFirstLevel = 3;
  using Commands =
      Tagged<Tag<513, ChangeKeys>, Tag<514, KeepScript>, Tag<515, AllotToken>, Tag<516, FlushKeys>>;
  using Outcomes = Tagged<Tag<513, KeysChanged>, Tag<514, TokenAllotted>, Tag<515, KeysFlushed>>;
  using Queries = Tagged<Tag<513, ReadKeys>, Tag<514, FindScript>, Tag<515, ScanKeys>>;
  using Views = Tagged<Tag<513, KeysView>, Tag<514, ScriptView>, Tag<515, KeyNamesView>>;
  // The event's resource is the channel, and its value is the message.
  static constexpr EventKind kPublished = PartKind<EventKind>(kPart, 1);
  static const char* EventName(EventKind kind) {
    return kind == kPublished ? "PUBLISHED" : nullptr;
  }
};

}  // namespace holdfast::core
