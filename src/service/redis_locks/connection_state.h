// What one connection of a Redis client remembers: its database, its transaction, and which of its
// commands are under way. No I/O.
#pragma once

#include <set>
#include <variant>

#include "service/redis_locks/job_executor.h"

namespace holdfast::redis_locks {

class Dialogue {
 public:
  static constexpr std::int64_t kDatabases = 16;
  struct Verb {
    std::string_view name;
    int arity = 0;
  };
  // Beside Commands().
  static std::span<const Verb> Verbs();

  // Whether a command of this name is for Take.
  bool Takes(std::string_view name) const;
  // Commands about different keys run side by side, and share a commit. Others wait their turn.
  bool MustWait(Words words) const;
  // The answer, or what an exchange has to find out; then Finished follows.
  std::variant<Value, Job> Take(Words words, Asker asker);
  void Finished(const Exchange& exchange);
  bool subscribed() const { return !channels_.empty(); }

 private:
  std::variant<Value, Job> Decide(Words words);
  std::variant<Value, Job> EndTransaction(bool run);
  Value Enqueue(const Command* command, Words words);
  Value Select(std::string_view word);
  Value Subscribe(Words channels, bool joins);

  std::int64_t database_ = 0;
  std::optional<std::vector<Line>> queued_;  // since MULTI
  bool spoiled_ = false;
  Watched watched_;
  bool watch_failed_ = false;
  std::set<std::string, std::less<>> channels_;
  std::size_t running_ = 0;
  std::vector<std::size_t> busy_;  // hashes of their keys; none of a job that runs alone
};

}  // namespace holdfast::redis_locks
