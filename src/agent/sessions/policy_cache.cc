// Decides when the agent's copy of a namespace policy is too old to use.
#include "agent/sessions/policy_cache.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::sessions {

bool PolicyCache::Update(const Response& response) {
  const auto* view = relay::ViewAs<core::NamespaceView>(response.reply);
  if (view == nullptr || view->result != core::NamespaceResult::kOk) {
    return false;
  }
  policy_ = view->policy;
  read_at_ = response.timing.sent;
  queried_at_ = std::max(queried_at_, response.timing.sent);
  return true;
}

bool PolicyCache::NeedsRefresh(BootTime now) const {
  return !refreshing_ && now >= queried_at_ + kRefreshAge;
}

void PolicyCache::OnRefreshSent(BootTime now) {
  HF_CHECK(!refreshing_, "at most one refresh of a policy is in flight");
  refreshing_ = true;
  queried_at_ = now;
}

void PolicyCache::OnRefreshDone(const Response& response) {
  HF_CHECK(refreshing_, "a refresh ends only once");
  refreshing_ = false;
  Update(response);
}

std::optional<BootTime> PolicyCache::MustWaitUntil(BootTime now) const {
  const BootTime timeout = queried_at_ + kRefreshTimeout;
  const bool waits = now >= read_at_ + kMaxAge && refreshing_ && now < timeout;
  return waits ? std::optional(timeout) : std::nullopt;
}

}  // namespace holdfast::sessions
