// Waits for changed rules files to settle, and parses them.
#include "agent/envoy/rules_reloader.h"

#include <utility>

#include "common/base/check.h"

namespace holdfast::envoy {
namespace {

bool AreSameContents(const RulesReloader::Contents& a, const RulesReloader::Contents& b) {
  return a.ok() == b.ok() && (a.ok() ? *a == *b : a.error().message == b.error().message);
}

}  // namespace

RulesReloader::RulesReloader(LoadedRules loaded)
    : options_(loaded.options), rules_(std::move(loaded.rules)), tried_(std::move(loaded.files)) {
  HF_CHECK(rules_ != nullptr, "the first rules have not been loaded");
}

std::optional<Status> RulesReloader::Poll(Contents contents) {
  if (AreSameContents(contents, tried_)) {
    pending_.reset();
    return std::nullopt;
  }
  if (!pending_.has_value() || !AreSameContents(contents, *pending_)) {
    pending_ = std::move(contents);
    return std::nullopt;
  }
  return Load(std::move(contents));
}

Status RulesReloader::Load(Contents contents) {
  pending_.reset();
  tried_ = std::move(contents);
  Result<Rules> parsed = tried_.ok() ? ParseRules(*tried_, options_) : tried_.error();
  counts_.last_failed = !parsed.ok();
  if (!parsed.ok()) {
    ++counts_.failed;
    return parsed.error();
  }
  ++counts_.succeeded;
  rules_ = std::make_shared<const Rules>(std::move(*parsed));
  return {};
}

}  // namespace holdfast::envoy
