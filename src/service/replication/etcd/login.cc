#include "service/replication/etcd/login.h"

#include <algorithm>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <nlohmann/json.hpp>

#include "common/base/check.h"

namespace holdfast::etcd {
namespace {

constexpr Duration kRetryAfterFailure = Millis(100);
constexpr Duration kRetryAfterRefusal = Seconds(1);
// A lifetime is the difference between two machines' clocks, so it can be wrong. The upper bound is
// below half of etcd's default. A token that seems to have expired already gets the middle value.
constexpr Duration kRenewAfterMin = Millis(500);
constexpr Duration kRenewAfterUnknown = Seconds(30);
constexpr Duration kRenewAfterMax = Seconds(120);

std::vector<std::string> SplitToken(std::string_view token) {
  return absl::StrSplit(std::string(token), '.');
}

}  // namespace

std::optional<Duration> LifetimeOfToken(std::string_view token,
                                        std::chrono::system_clock::time_point now) {
  constexpr double kSecondsMax = 1e6;
  const std::vector<std::string> parts = SplitToken(token);
  std::string payload;
  if (parts.size() != 3 || !absl::WebSafeBase64Unescape(parts[1], &payload)) {
    return std::nullopt;
  }
  const nlohmann::json claims = nlohmann::json::parse(payload, nullptr, false);
  const auto expiry = claims.find("exp");
  if (expiry == claims.end() || !expiry->is_number()) {
    return std::nullopt;
  }
  const double seconds =
      expiry->get<double>() - std::chrono::duration<double>(now.time_since_epoch()).count();
  return Millis(static_cast<std::int64_t>(1000 * std::clamp(seconds, 0.0, kSecondsMax)));
}

std::optional<std::int64_t> RaftIndexOfToken(std::string_view token) {
  const std::vector<std::string> parts = SplitToken(token);
  std::int64_t index = 0;
  return parts.size() == 2 && absl::SimpleAtoi(parts[1], &index) && index > 0 ? std::optional(index)
                                                                              : std::nullopt;
}

void Login::DropToken() {
  token_.clear();
  allows_calls_ = false;
}

bool Login::IsDue(Time now) const {
  return !sent_.has_value() && now >= retry_at_ &&
         (!allows_calls_ || (renew_at_.has_value() && now >= *renew_at_));
}

bool Login::MayRefresh(Time now) const {
  return !sent_.has_value() && (!begun_at_.has_value() || now - *begun_at_ >= kRefreshInterval);
}

std::string Login::Begin(Time now) {
  HF_CHECK(!sent_.has_value(), "one login at a time");
  begun_at_ = now;
  sent_ = std::exchange(falls_back_, false) ? accepted_.value_or(configured_) : configured_;
  return *sent_;
}

void Login::OnAccepted(std::string token, std::optional<Duration> lifetime) {
  accepted_ = TakeSent();
  token_ = std::move(token);
  allows_calls_ = true;
  renew_at_.reset();
  if (lifetime.has_value()) {
    renew_at_ = *begun_at_ + (*lifetime > Duration::zero()
                                  ? std::clamp(*lifetime / 2, kRenewAfterMin, kRenewAfterMax)
                                  : kRenewAfterUnknown);
  }
}

bool Login::OnWrongPassword() {
  if (TakeSent() == accepted_) {
    accepted_.reset();
  }
  falls_back_ = accepted_.has_value();
  retry_at_ = *begun_at_ + (falls_back_ ? Duration::zero() : kRetryAfterRefusal);
  return falls_back_;
}

void Login::OnOtherFailure() {
  TakeSent();
  retry_at_ = *begun_at_ + kRetryAfterFailure;
}

std::string Login::TakeSent() {
  HF_CHECK(sent_.has_value(), "a login is in progress");
  return *std::exchange(sent_, std::nullopt);
}

}  // namespace holdfast::etcd
