#include "service/replication/etcd/login.h"

#include "common/base/check.h"

namespace holdfast::etcd {

bool Login::MayRefresh(Time now) const {
  return !sent_.has_value() && (!begun_at_.has_value() || now - *begun_at_ >= kRefreshInterval);
}

std::string Login::Begin(Time now) {
  HF_CHECK(!sent_.has_value(), "one login at a time");
  begun_at_ = now;
  sent_ = std::exchange(falls_back_, false) ? accepted_.value_or(configured_) : configured_;
  return *sent_;
}

void Login::OnAccepted(std::string token) {
  accepted_ = TakeSent();
  token_ = std::move(token);
}

bool Login::OnWrongPassword() {
  if (TakeSent() == accepted_) {
    accepted_.reset();
  }
  falls_back_ = accepted_.has_value();
  return falls_back_;
}

void Login::OnOtherFailure() {
  TakeSent();
}

std::string Login::TakeSent() {
  HF_CHECK(sent_.has_value(), "a login is in progress");
  return *std::exchange(sent_, std::nullopt);
}

}  // namespace holdfast::etcd
