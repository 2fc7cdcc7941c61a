// The scripts that a node has seen, and how a command comes by one that only the log has.
#pragma once

#include <list>
#include <map>
#include <set>
#include <string>
#include <unordered_map>

#include "service/core/keys/messages.h"
#include "service/redis_locks/sandbox.h"

namespace holdfast::redis_locks {

struct Script {
  std::string sha1;
  std::string text;
  std::string code;
};

// The one that was not used for longest makes room. A pointer is good until the next OfText.
class ScriptCache {
 public:
  Result<const Script*> OfText(std::string_view text);
  const Script* OfSha1(std::string_view sha1) { return Use(by_sha1_, sha1); }
  Sandbox& sandbox() { return sandbox_; }

 private:
  using Index = std::unordered_map<std::string_view, std::list<Script>::iterator>;
  const Script* Use(const Index& index, std::string_view key);

  Sandbox sandbox_;
  std::list<Script> scripts_;
  Index by_sha1_;
  Index by_text_;
};

// Of one command. As with a draft, a run that has left a wish here does not count.
class ScriptUse {
 public:
  // `shared`: there are other nodes.
  ScriptUse(ScriptCache& cache, bool shared) : cache_(cache), shared_(shared) {}

  Value Run(const Script& script, Words keys, Words arguments, const Sandbox::Call& call) {
    return cache_.sandbox().Run(script.code, keys, arguments, call, steps_);
  }
  Result<const Script*> OfText(std::string_view text) { return cache_.OfText(text); }
  // Null: there is none.
  const Script* OfSha1(std::string_view sha1);
  // For all nodes.
  Result<const Script*> Load(std::string_view text);

  // The digests to look up in the log. Found takes the response for the first one.
  const std::set<std::string>& to_find() const { return to_find_; }
  const std::optional<core::KeepScript>& to_keep() const { return to_keep_; }
  void Found(const core::ScriptView& view);
  void Kept();

 private:
  ScriptCache& cache_;
  const bool shared_;
  std::int64_t steps_ = 40'000;  // for all scripts of the command, however often they are run
  std::map<std::string, bool> in_log_;  // of those that were asked for
  std::set<std::string> to_find_;
  std::optional<core::KeepScript> to_keep_;
};

}  // namespace holdfast::redis_locks
