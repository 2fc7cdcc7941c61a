#include "service/front/http/kubernetes_feed.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/kubernetes/lease_json.h"
#include "service/kubernetes/lease_watch.h"
#include "service/kubernetes/status.h"

namespace holdfast::http {
namespace {

class KubernetesFeed final : public HttpFeed {
 public:
  KubernetesFeed(kubernetes::ApiRequest request, Clock& clock,
                 std::function<void(Duration)> wake_after)
      : clock_(clock), watch_(std::move(request), clock.Now()), wake_after_(std::move(wake_after)) {
    wake_after_(kubernetes::LeaseWatch::kPollInterval);
  }

  // The request was read before it was known to be a watch.
  Result<api::EngineRequest> Read(const std::string& /*json*/, const std::string& /*last_event_id*/,
                                  const std::string& /*principal*/) override {
    std::optional<engine::Request> first = watch_.NextQuery();
    HF_CHECK(first.has_value(), "a watch begins with a query");
    return std::move(*first);
  }
  Status OnReply(engine::Reply& reply) override { return watch_.OnReply(reply, clock_.Wall()); }
  void OnWake() override {
    watch_.OnTick(clock_.Now());
    wake_after_(kubernetes::LeaseWatch::kPollInterval);
  }
  std::optional<api::EngineRequest> Ask() override { return watch_.NextQuery(); }
  std::string Take() override { return watch_.TakeEvents(); }
  Status GoesOn() const override {
    return watch_.has_ended() ? DeadlineExceededError("the watch has ended") : Status();
  }

  bool BeginsWithoutEvent() const override { return watch_.has_begun(); }
  const char* ContentType() const override { return "application/json"; }
  std::string Heartbeat() const override { return {}; }
  std::string LastEvent(const Error& error) const override {
    return watch_.has_ended() ? "" : kubernetes::ErrorEvent(kubernetes::ErrorResponse(error));
  }

 private:
  Clock& clock_;
  kubernetes::LeaseWatch watch_;
  const std::function<void(Duration)> wake_after_;
};

}  // namespace

std::unique_ptr<HttpFeed> MakeKubernetesFeed(kubernetes::ApiRequest request, Clock& clock,
                                             std::function<void(Duration)> wake_after) {
  return std::make_unique<KubernetesFeed>(std::move(request), clock, std::move(wake_after));
}

}  // namespace holdfast::http
