#include "service/redis_locks/scripts.h"

#include "common/base/sha1.h"
#include "common/base/text.h"

namespace holdfast::redis_locks {
namespace {

constexpr std::size_t kScriptsCached = 1024;

}  // namespace

const Script* ScriptCache::Use(const Index& index, std::string_view key) {
  const auto found = index.find(key);
  if (found == index.end()) {
    return nullptr;
  }
  scripts_.splice(scripts_.begin(), scripts_, found->second);
  return &scripts_.front();
}

Result<const Script*> ScriptCache::OfText(std::string_view text) {
  if (const Script* known = Use(by_text_, text)) {
    return known;
  }
  Result<std::string> code = sandbox_.Compile(text);
  if (!code.ok()) {
    return code.error();
  }
  if (scripts_.size() == kScriptsCached) {
    by_sha1_.erase(scripts_.back().sha1);
    by_text_.erase(scripts_.back().text);
    scripts_.pop_back();
  }
  scripts_.push_front({Sha1Hex(text), std::string(text), std::move(*code)});
  by_sha1_.emplace(scripts_.front().sha1, scripts_.begin());
  by_text_.emplace(scripts_.front().text, scripts_.begin());
  return &scripts_.front();
}

const Script* ScriptUse::OfSha1(std::string_view sha1) {
  if (const Script* known = cache_.OfSha1(sha1)) {
    return known;
  }
  const std::string lower = Lower(sha1);
  const Script* script = cache_.OfSha1(lower);
  if (script == nullptr && shared_ && lower.size() == kSha1Digits && !in_log_.contains(lower)) {
    to_find_.insert(lower);
  }
  return script;
}

Result<const Script*> ScriptUse::Load(std::string_view text) {
  Result<const Script*> script = cache_.OfText(text);
  if (script.ok() && shared_) {
    // Some libraries load before each lock, which must not cost the log a copy each time.
    if (const auto asked = in_log_.find((*script)->sha1); asked == in_log_.end()) {
      to_find_.insert((*script)->sha1);
    } else if (!asked->second) {
      to_keep_ = {(*script)->sha1, (*script)->text};
    }
  }
  return script;
}

void ScriptUse::Found(const core::ScriptView& view) {
  in_log_[*to_find_.begin()] = view.text.has_value() && cache_.OfText(*view.text).ok();
  to_find_.erase(to_find_.begin());
}

void ScriptUse::Kept() {
  in_log_[to_keep_->sha1] = true;
  to_keep_.reset();
}

}  // namespace holdfast::redis_locks
