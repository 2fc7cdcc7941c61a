// One verb for a caller who waits for it: a call whose answer the machine does not look into. No
// I/O, no clock.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "client/library/lost_place.h"
#include "client/library/machine.h"
#include "holdfast/result.h"

namespace holdfast::client {

class SingleCall : public Machine {
 public:
  struct Answer {
    std::string body;
    ReplyTiming timing;
  };
  // Called exactly once.
  using Completion = std::function<void(Result<Answer>)>;

  SingleCall(CallShared& shared, RawRequest request, const CallOptions& options,
             Completion completion, BootTime now)
      : call_(shared, options, now),
        request_(std::move(request)),
        completion_(std::move(completion)) {}

  // Makes the call retry after each response for which `needs_retry` returns true.
  void RetryIf(std::function<bool(const std::string& body)> needs_retry) {
    needs_retry_ = std::move(needs_retry);
  }

  // Makes each attempt send what `make` returns at that time.
  void RemakeWith(std::function<RawRequest(BootTime now)> make) { remake_ = std::move(make); }

  // Ends the call without its response. Advance must follow.
  void Abandon() {
    if (!std::exchange(done_, true)) {
      call_.Abandon();
      completion_(MakeError(ErrorCode::kUnknownOutcome, "the call was stopped"));
    }
  }

  void Advance(BootTime now, std::vector<Outgoing>& out) override {
    if (const auto order = done_ ? std::nullopt : call_.Poll(now)) {
      out.push_back({*order, remake_ ? remake_(now) : request_});
    }
    if (!done_ && call_.error().has_value()) {
      done_ = true;
      completion_(*call_.error());
    }
  }
  BootTime NextWake() const override { return call_.NextWake(); }
  void OnReply(AttemptId attempt, const Reply& reply, BootTime now) override {
    // An earlier attempt of a wait only learns that the latest one has superseded it.
    if (done_ || !call_.IsLatest(attempt)) {
      return;
    }
    const std::string& body = std::get<RawReply>(reply).body;
    if (needs_retry_ && needs_retry_(body)) {
      return call_.OnFailure(attempt, SupersededFailure(), now);
    }
    done_ = true;
    completion_(Answer{body, call_.OnReply(attempt, now)});
  }
  void OnFailure(AttemptId attempt, const Failure& failure, BootTime now) override {
    call_.OnFailure(attempt, failure, now);
  }
  bool Done() const override { return done_; }

 private:
  Call call_;
  RawRequest request_;
  Completion completion_;
  std::function<bool(const std::string&)> needs_retry_;
  std::function<RawRequest(BootTime)> remake_;
  bool done_ = false;
};

}  // namespace holdfast::client
