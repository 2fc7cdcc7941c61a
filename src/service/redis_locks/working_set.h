// The keys that a command, a script or a transaction has read, and what it would make of them.
//
// A key that was not read yet looks free, and the draft is incomplete then: whoever runs commands
// on it reads, and runs them again.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "service/core/keys/messages.h"

namespace holdfast::redis_locks {

struct Asker {
  std::string principal = {};
  std::string owner = {};    // names the machine that it comes from
  bool any_address = false;  // all machines of the principal count as one
};

class Draft {
 public:
  using Key = std::size_t;
  // Can be no lock: is absent, and stays so.
  static constexpr Key kNoLock = SIZE_MAX;

  explicit Draft(Asker asker) : asker_(std::move(asker)) {}
  const Asker& asker() const { return asker_; }

  // ---- For commands.

  Key Find(std::string_view key);
  bool Exists(Key key);
  // These three are for a key that exists. Who has read the value may change the key.
  std::string ValueOf(Key key);
  Duration Left(Key key);
  // 0: it has none yet, or no more.
  core::Token TokenOf(Key key);
  core::KeyStamp StampOf(Key key);
  // This run has found it absent, or knows its value.
  bool Knows(Key key);
  // As ValueOf, but only an equal one gives the right to change it.
  bool Equals(Key key, std::string_view value);

  // False: it is another's. A `ttl` of 0 is none.
  bool Put(Key key, std::string_view value, Duration ttl);
  bool Retime(Key key, Duration ttl);
  bool Erase(Key key);

  std::size_t changes() const { return changes_.size(); }
  void UndoAllBut(std::size_t changes) { changes_.resize(changes); }
  // The answer tells how things are, and is not just a refusal.
  void Testify() { testifies_ = true; }

  // ---- For whoever runs them.

  void BeginRun();
  bool incomplete() const { return read_ < entries_.size(); }
  bool overfull() const { return overfull_; }
  // A lock that must end was to be extended. In the next run it looks like another's, so that a
  // library hears of it in the words of its own script.
  bool wants_another_run() const { return again_; }
  bool testifies() const { return testifies_; }
  std::vector<std::string> Resources() const;
  // Of Resources(); those that lack are free.
  void Learn(std::vector<core::KeyState>&& states);
  // None: nothing changes.
  std::vector<core::KeyStep> Steps() const;

 private:
  struct Entry {
    std::string resource;
    core::KeyState state = {};
    bool looked = false;
    bool compared = false;
  };
  struct Change {
    Key key = 0;
    std::optional<std::string> value;  // none: it is erased
    Duration ttl{};
  };

  const Change* LastChange(Key key) const;
  bool MayChange(Key key) const;
  std::string Peek(Key key) const;

  Asker asker_;
  std::vector<Entry> entries_;
  std::size_t read_ = 0;
  std::vector<Change> changes_;
  bool overfull_ = false;
  bool again_ = false;
  bool testifies_ = false;
};

}  // namespace holdfast::redis_locks
