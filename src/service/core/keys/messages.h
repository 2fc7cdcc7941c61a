// Locks as Redis clients see them: keys with a value of their holder's choice, of which several
// change at once (docs/REDIS.md). And tokens for locks that are kept elsewhere.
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
#include "service/core/terms.h"

namespace holdfast::core {

inline constexpr std::size_t kKeysAtOnceMax = 100;
inline constexpr std::size_t kKeyValueBytesMax = 2048;
inline constexpr Duration kKeyTtlMin = Millis(100);
inline constexpr Duration kKeyTtlMax = Seconds(86'400);
inline constexpr std::size_t kScriptBytesMax = 16'384;
inline constexpr std::size_t kScriptsKept = 256;

// Differs after each change of a key. Zero: it is free.
struct KeyStamp {
  Token token = 0;
  Timestamp deadline{};
  bool operator==(const KeyStamp&) const = default;
};

enum class KeyVerb : std::uint8_t {
  kKeep = 1,    // only the guard
  kGrant = 2,   // with a new token, also in the place of the lease that was seen
  kRetime = 3,  // it ends after `ttl`, be that earlier than promised
  kEnd = 4,
};
constexpr bool EnumInRange(KeyVerb verb) {
  return verb >= KeyVerb::kKeep && verb <= KeyVerb::kEnd;
}
const char* KeyVerbName(KeyVerb verb);

struct KeyStep {
  std::string resource = {};
  KeyStamp seen = {};  // the guard
  KeyVerb verb = KeyVerb::kKeep;
  std::string value = {};  // of kGrant: any bytes
  Duration ttl{};          // of kGrant and kRetime; 0: the client named none

  bool Promises() const { return verb == KeyVerb::kGrant || verb == KeyVerb::kRetime; }
  Duration Lifetime() const { return ttl == Duration{} ? kKeyTtlMax : ttl; }
};

// All steps if every key is as it was seen, else none.
struct ChangeKeys {
  static constexpr CommandFacts kFacts{.name = "change_keys"};
  std::vector<KeyStep> steps;  // by resource
  std::string owner;
  ClientContext client;  // of the front, which sends it again when a leader is lost
  Id128 lease_id{};      // drawn by the engine

  Id128 LeaseOf(std::size_t step) const {
    Id128 id = lease_id;
    id.back() ^= static_cast<std::uint8_t>(step);
    return id;
  }
  bool TakesSpace() const {
    return std::any_of(steps.begin(), steps.end(), [](const KeyStep& step) {
      return step.verb == KeyVerb::kGrant && step.seen.token == 0;
    });
  }
  const std::string* Subject() const { return steps.empty() ? nullptr : &steps.front().resource; }
  Id128& DrawnId() { return lease_id; }
};

// So that every node knows what one was given. The oldest of kScriptsKept goes.
struct KeepScript {
  static constexpr CommandFacts kFacts{.name = "keep_script", .in_namespace = false};
  std::string sha1;
  std::string text;

  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

// The next token, without a lease. Refused while the resource is locked here.
struct AllotToken {
  static constexpr CommandFacts kFacts{.name = "allot_token", .takes_space = true};
  std::string resource;

  const std::string* Subject() const { return &resource; }
};

struct KeysChanged {
  bool done = false;      // else a key is not as it was seen
  bool repeated = false;  // that was decided by an earlier copy

  bool Succeeded() const { return done; }
};

struct TokenAllotted {
  Token token = 0;

  static bool Succeeded() { return true; }
};

struct ReadKeys {
  static constexpr QueryFacts kFacts{.name = "read_keys"};
  std::string name_space;
  std::vector<std::string> resources;
  // The state that the leader has applied will do, though it may have been deposed.
  bool glance = false;

  const std::string* Subject() const { return resources.empty() ? nullptr : resources.data(); }
};

struct FindScript {
  static constexpr QueryFacts kFacts{.name = "find_script", .in_namespace = false};
  std::string sha1;

  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

enum class KeyUse : std::uint8_t {
  kFree = 1,
  kHeld = 2,
  kEnding = 3,   // held, and not to be extended: being broken, at the hold limit, or restored
  kNative = 4,   // held by a lease that is no key
  kDelayed = 5,  // after such a lease
};
constexpr bool EnumInRange(KeyUse use) {
  return use >= KeyUse::kFree && use <= KeyUse::kDelayed;
}

struct KeyState {
  KeyUse use = KeyUse::kFree;
  KeyStamp stamp = {};
  Duration left{};
  // Of kHeld and kEnding.
  std::string value = {};
  std::string principal = {};
  std::string owner = {};
};

struct KeysView {
  std::vector<KeyState> keys;  // as they were asked for
};

struct ScriptView {
  std::optional<std::string> text;
};

Status Check(const ChangeKeys& command);
Status Check(const KeepScript& command);
Status Check(const AllotToken& command);
Status Check(const ReadKeys& query);
Status Check(const FindScript& query);

struct KeyMessages {
  static constexpr std::uint32_t kPart = 2;
  static constexpr std::uint32_t kFirstLevel = 3;
  using Commands = Types<ChangeKeys, KeepScript, AllotToken>;
  using Outcomes = Types<KeysChanged, TokenAllotted>;
  using Queries = Types<ReadKeys, FindScript>;
  using Views = Types<KeysView, ScriptView>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
