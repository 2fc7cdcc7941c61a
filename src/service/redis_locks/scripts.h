// Caches the compiled Lua scripts of a node, and tracks the scripts that a command must fetch from
// the log or store in it.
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
  // This is the Lua bytecode.
  std::string code;
};

// A least-recently-used cache. A returned pointer is valid until the next call of GetOrCompile or
// Clear.
class ScriptCache {
 public:
  Result<const Script*> GetOrCompile(std::string_view text);
  const Script* FindBySha1(std::string_view sha1) { return Lookup(by_sha1_, sha1); }
  void Clear();
  Sandbox& sandbox() { return sandbox_; }

 private:
  using Index = std::unordered_map<std::string_view, std::list<Script>::iterator>;
  const Script* Lookup(const Index& index, std::string_view key);

  Sandbox sandbox_;
  std::list<Script> scripts_;
  Index by_sha1_;
  Index by_text_;
};

// Gives one command access to scripts. If a run leaves something in to_find() or to_store(), its
// result is void: the caller must do those requests and run the command again.
class ScriptContext {
 public:
  // `is_clustered` means that there are other nodes, with which scripts are shared through the log.
  ScriptContext(ScriptCache& cache, bool is_clustered)
      : cache_(cache), is_clustered_(is_clustered) {}

  Value Run(const Script& script, Arguments keys, Arguments arguments, const Sandbox::Call& call) {
    return cache_.sandbox().Run(script.code, keys, arguments, call, steps_);
  }
  Result<const Script*> GetOrCompile(std::string_view text) { return cache_.GetOrCompile(text); }
  // Returns null if the script is unknown. In a cluster it is then added to to_find().
  const Script* FindBySha1(std::string_view sha1);
  // Implements SCRIPT LOAD, which makes the script available on all nodes.
  Result<const Script*> Load(std::string_view text);
  // Implements SCRIPT FLUSH. The scripts in the log stay, since a digest always means one text.
  void Flush() { cache_.Clear(); }

  // Returns the digests to look up in the log. OnLookupResult takes the response for the first one.
  const std::set<std::string>& to_find() const { return to_find_; }
  const std::optional<core::KeepScript>& to_store() const { return to_store_; }
  void OnLookupResult(const core::ScriptView& view);
  void OnStored();

 private:
  ScriptCache& cache_;
  const bool is_clustered_;
  // This budget covers all runs of all scripts of the command.
  std::int64_t steps_ = 40'000;
  std::map<std::string, bool> in_log_;  // This records the result of each lookup.
  std::set<std::string> to_find_;
  std::optional<core::KeepScript> to_store_;
};

}  // namespace holdfast::redis_locks
