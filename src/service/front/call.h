// Call: one RPC that is open. It lives on the loop's thread and owns itself:
// it is deleted when the front owes it no event, the engine owes it no reply, and the
// loop has it in no list. So whoever starts something says so (Expect, Loop::Propose,
// Loop::FlushLater), and nothing can be left behind or deleted early.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "common/grpc/completion.h"
#include "service/engine/front.h"
#include "service/engine/watch_hub.h"

namespace holdfast::front {

using rpc::Completion;

class Loop;

// Metrics count gRPC apart from the protocol that a front is named for, although it shares the loop
// of the HTTP front.
enum class Traffic : std::uint8_t { kPrimary, kGrpc };

// Ends a call whose token was revoked. The code is kUnavailable, because clients retry that with
// the same request id. If the token was only replaced, they then use the new one and lose nothing.
Error TokenRevokedError();

class Call {
 public:
  explicit Call(Loop& loop, Traffic traffic = Traffic::kPrimary);
  virtual ~Call();
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  // The answer to a proposal with this cookie.
  virtual void OnReply(std::uint32_t cookie, engine::Reply& reply) = 0;
  // After Loop::FlushLater: everything that this turn had for the call is there.
  virtual void OnTurnEnd() {}
  // After Loop::AddWaiting: the server stops. What may take long must end now.
  virtual void OnStop() {}
  // After Loop::AddWaiting: this node cannot serve. What may take long must end with `why` now, so
  // that its client moves to another node. This is repeated while the node stays unready.
  virtual void OnDrain(const Error& /*why*/) {}
  // After Loop::AddWaiting: a token or a right was revoked. The call must check whether it was its
  // own.
  virtual void OnRevocation() {}
  // After Loop::ChargeResponse: the client does not read, while other responses wait for room. A
  // protocol without a timeout for that must drop the response, but not delete the call in here.
  virtual void OnResponseStalled() {}
  // After Loop::AddWaiting: the loop is closed, and nothing that it owes can be sent any more.
  virtual void OnClose() {}
  // After Loop::AddWakeable: its watch has something.
  virtual void OnWake() {}

  // At an agent: whose its requests are from now on.
  void ActFor(std::shared_ptr<const engine::Sender> sender) { sender_ = std::move(sender); }
  const std::shared_ptr<const engine::Sender>& sender() const { return sender_; }
  // Where it subscribes to events of the namespace.
  engine::WatchHub& WatchesOf(const std::string& name_space) const;
  Loop& loop() const { return loop_; }
  Traffic traffic() const { return traffic_; }

 protected:
  // One event of the front, handled by a member function.
  template <typename Owner>
  class Step final : public Completion {
   public:
    Step(Owner& owner, void (Owner::*handle)(bool)) : owner_(owner), handle_(handle) {}
    void OnCompletion(bool ok) override {
      Call& call = owner_;
      --call.owed_;
      (owner_.*handle_)(ok);
      call.Settle();
    }

   private:
    Owner& owner_;
    void (Owner::*handle_)(bool);
  };

  // The tag to start an operation with; only while the loop is open.
  void* Expect(Completion& step) {
    ++owed_;
    return step.tag();
  }

 private:
  friend class Loop;
  // Deletes the call if nothing refers to it. The caller must not touch it afterwards.
  void Settle();

  Loop& loop_;
  const Traffic traffic_;
  std::shared_ptr<const engine::Sender> sender_;
  std::size_t owed_ = 0;      // events of the front
  std::size_t requests_ = 0;  // replies of the engine
  std::uint64_t wake_key_ = 0;
  bool flushing_ = false;
  bool waiting_ = false;
  bool in_budget_ = false;  // It may have room in the loop's budget, or wait for some.
};

}  // namespace holdfast::front
