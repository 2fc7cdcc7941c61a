// Implements the script cache and the sharing of scripts through the log.
#include "service/redis_locks/scripts.h"

#include "common/base/sha1.h"
#include "common/base/text.h"

namespace holdfast::redis_locks {
namespace {

constexpr std::size_t kCacheCapacity = 1024;

}  // namespace

const Script* ScriptCache::Lookup(const Index& index, std::string_view key) {
  const auto found = index.find(key);
  if (found == index.end()) {
    return nullptr;
  }
  scripts_.splice(scripts_.begin(), scripts_, found->second);
  return &scripts_.front();
}

Result<const Script*> ScriptCache::GetOrCompile(std::string_view text) {
  if (const Script* known = Lookup(by_text_, text)) {
    return known;
  }
  Result<std::string> code = sandbox_.Compile(text);
  if (!code.ok()) {
    return code.error();
  }
  if (scripts_.size() == kCacheCapacity) {
    by_sha1_.erase(scripts_.back().sha1);
    by_text_.erase(scripts_.back().text);
    scripts_.pop_back();
  }
  scripts_.push_front({Sha1Hex(text), std::string(text), std::move(*code)});
  by_sha1_.emplace(scripts_.front().sha1, scripts_.begin());
  by_text_.emplace(scripts_.front().text, scripts_.begin());
  return &scripts_.front();
}

void ScriptCache::Clear() {
  by_sha1_.clear();
  by_text_.clear();
  scripts_.clear();
}

const Script* ScriptContext::FindBySha1(std::string_view sha1) {
  if (const Script* known = cache_.FindBySha1(sha1)) {
    return known;
  }
  const std::string lower = Lower(sha1);
  const Script* script = cache_.FindBySha1(lower);
  if (script == nullptr && is_clustered_ && lower.size() == kSha1Digits &&
      !in_log_.contains(lower)) {
    to_find_.insert(lower);
  }
  return script;
}

Result<const Script*> ScriptContext::Load(std::string_view text) {
  Result<const Script*> script = cache_.GetOrCompile(text);
  if (script.ok() && is_clustered_) {
    // Some libraries load the script before every lock, which must not add a copy to the log each
    // time.
    if (const auto lookup = in_log_.find((*script)->sha1); lookup == in_log_.end()) {
      to_find_.insert((*script)->sha1);
    } else if (!lookup->second) {
      to_store_ = {(*script)->sha1, (*script)->text};
    }
  }
  return script;
}

void ScriptContext::OnLookupResult(const core::ScriptView& view) {
  in_log_[*to_find_.begin()] = view.text.has_value() && cache_.GetOrCompile(*view.text).ok();
  to_find_.erase(to_find_.begin());
}

void ScriptContext::OnStored() {
  in_log_[to_store_->sha1] = true;
  to_store_.reset();
}

}  // namespace holdfast::redis_locks
