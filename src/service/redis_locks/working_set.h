// The keys that a command, script or transaction has read, and the changes that it wants to make.
//
// A key that has not been read from the engine yet appears to be free, and has_unread_keys() is
// then true. The caller must read the keys and run the commands again.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "service/core/keys/messages.h"
#include "service/redis_locks/refusal.h"

namespace holdfast::redis_locks {

// Identifies the client, to decide whether it may change a lock without knowing its value.
struct ClientIdentity {
  std::string principal = {};
  std::string owner = {};    // This names the client's machine.
  bool any_address = false;  // All machines of the principal count as one.
};

// A lock that a connection has acquired. The resource is empty if there is none.
struct AcquiredLock {
  std::string resource = {};
  std::string value = {};
};

class WorkingSet {
 public:
  using Key = std::size_t;
  // Stands for a key that is not a valid lock name. It never exists and cannot be set.
  static constexpr Key kNoLock = SIZE_MAX;

  explicit WorkingSet(ClientIdentity client) : client_(std::move(client)) {}
  const ClientIdentity& client() const { return client_; }

  // The following methods are for the commands.

  // Returns the handle of a key, and adds the key to the set if it is new.
  Key Find(std::string_view key);
  bool Exists(Key key);
  // Returns the value of an existing key. Reading the value gives the right to change the key.
  std::string ValueOf(Key key);
  // Returns the remaining time of an existing key.
  Duration TimeToLive(Key key);
  // Returns the value of an existing key, but gives no right to change the key.
  std::string Peek(Key key) const;
  // Returns the fencing token of an existing key. It is 0 if the key is in its lock-delay, or if
  // this run has set a new value, which has no token yet.
  core::Token TokenOf(Key key);
  core::KeyVersion VersionOf(Key key);
  // Returns whether this run has found the key absent or knows its value.
  bool IsKnown(Key key);
  // Returns whether the key has this value. Only a match gives the right to change the key.
  bool Equals(Key key, std::string_view value);

  // These return false if the key belongs to another client. A `ttl` of 0 means no expiry.
  bool Put(Key key, std::string_view value, Duration ttl);
  // A new value begins a new lease, which gets the remaining time counted from its commit.
  bool PutKeepingTtl(Key key, std::string_view value);
  bool SetTtl(Key key, Duration ttl);
  bool Erase(Key key);
  // Adds a message, which is published if and when the changes are committed. The channel must be a
  // valid key.
  void Publish(std::string_view channel, std::string_view message);
  // Asks for a fencing token, which is known only when the changes are committed.
  void DrawToken(Key counter);
  bool draws_token() const;
  // Returns whether this run leaves a key with a value that has this prefix.
  bool SetsValueWithPrefix(std::string_view prefix) const;
  // Records the first refusal of this run.
  void NoteRefusal(Refusal reason, std::string_view detail, Key key = 0);

  std::size_t change_count() const { return changes_.size(); }
  // Discards all changes but the first `count`.
  void RollBackTo(std::size_t count) { changes_.resize(count); }
  // Notes that the reply reports the state of a key and is not just a refusal, so it must not be
  // based on a stale read.
  void RequireFreshRead() { needs_fresh_read_ = true; }

  // The following methods are for the executor that runs the commands.

  // Discards the changes and marks of the previous run. The keys and their states are kept.
  void BeginRun();
  bool has_unread_keys() const { return read_count_ < entries_.size(); }
  bool has_too_many_keys() const { return has_too_many_keys_; }
  // Returns whether the run tried to extend a lock that cannot be extended. In the next run that
  // lock appears to belong to another client, so that the library's script fails in its usual way.
  bool needs_rerun() const { return needs_rerun_; }
  bool needs_fresh_read() const { return needs_fresh_read_; }
  // Returns the lock names of all keys in the set.
  std::vector<std::string> Resources() const;
  // Stores the states that were read, in the order of Resources(). Missing ones are free.
  void SetKeyStates(std::vector<core::KeyState>&& states);
  // Returns the conditional steps to propose, or none if the run changed nothing.
  std::vector<core::KeyStep> BuildSteps() const;
  // Updates the lock that the connection has acquired last, after the changes were committed.
  void UpdateLastLock(AcquiredLock& last) const;
  const RefusalNote& refusal() const { return refusal_; }
  // Returns the name of the first key, or an empty string.
  std::string_view first_resource() const {
    return entries_.empty() ? std::string_view() : entries_.front().resource;
  }

 private:
  struct Entry {
    std::string resource;
    core::KeyState state = {};
    bool was_checked = false;
    bool value_was_read = false;
  };
  struct Change {
    Key key = 0;
    std::optional<std::string> value;  // The key is erased if this is nullopt.
    Duration ttl{};
    // A message or a token is a step of its own, and has kNoLock as its key.
    std::optional<core::KeyAction> action = std::nullopt;
    std::string resource = {};
    bool keeps_deadline = false;  // `ttl` matters only if the value is new.
  };

  // Returns the `ttl` for Put with which the key keeps its expiry.
  Duration TtlToKeep(Key key);
  const Change* LastChange(Key key) const;
  // Notes a refusal if the answer is no.
  bool MayChange(Key key);

  ClientIdentity client_;
  std::vector<Entry> entries_;
  std::size_t read_count_ = 0;
  std::vector<Change> changes_;
  RefusalNote refusal_;
  bool has_too_many_keys_ = false;
  bool needs_rerun_ = false;
  bool needs_fresh_read_ = false;
};

}  // namespace holdfast::redis_locks
