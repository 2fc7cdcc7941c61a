// A simulated client of locks, elections and sessions, and the work that it does under its locks
// against resources that check tokens.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/library/call.h"
#include "client/library/lock_flow.h"
#include "client/library/machine.h"
#include "client/library/session_flow.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/client.h"
#include "tools/sim/client_log.h"
#include "tools/sim/hold_checker.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// What clients protect: takes no token below one that it has seen.
class Resources {
 public:
  // False: refused.
  bool Write(const std::string& resource, std::uint64_t token);
  std::uint64_t highest(const std::string& resource) { return highest_[resource]; }

 private:
  std::map<std::string, std::uint64_t> highest_;
};

class Worker : public Client {
 public:
  struct Options {
    std::uint64_t resources = 8;
    int wishes_max = 3;  // at once
    Duration ttl_min = Seconds(2);
    Duration ttl_max = Seconds(8);
    bool sessions = true;
    Duration work_max = Seconds(4);  // under one lock
    // It also asks for shared locks, withdraws requests and breaks holders.
    bool shares = false;
  };

  // Shared locks need more clients for each resource before anybody has to wait.
  static Options OptionsFor(bool shares) {
    return {.resources = shares ? 3U : 8U, .shares = shares};
  }

  Worker(Site& site, Resources& resources, ClientLog& log, int number, const Dice& dice,
         const Options& options);

  void Start() override;
  void Finish() override;
  // Asks for locks again after Finish.
  void Resume();
  bool Idle() const override { return jobs_.empty(); }
  std::string Describe() const override;

  // Appends the holds under which this client would act on the resource now. A client that is
  // paused acts as soon as it goes on, and asks again before.
  void AddBeliefs(const std::string& resource, std::vector<Belief>& beliefs) const;
  // What was acknowledged must have been applied: asks whether this lease was granted.
  std::function<bool(const std::string& lease_id, std::uint64_t token)> was_granted;
  // Optional. Runs whenever this client accesses a resource under a lock that it has just checked.
  std::function<void(const Belief& hold)> on_access;

 private:
  struct Job {
    std::uint64_t id = 0;
    std::string resource;                          // empty: a session
    std::shared_ptr<client::SessionFlow> session;  // of the job itself, or that its lock is on
    std::unique_ptr<client::LockFlow> lock;
    BootTime release_at = client::kNever;
    BootTime write_at = client::kNever;
    Duration ttl{};  // zero: a lock on a session
    BootTime wait_ends{};
    bool released = false;
    bool campaigns = false;
    bool works = false;    // it has been held
    bool forgets = false;  // never releases
    client::LockState lock_state = client::LockState::kAcquiring;
    client::SessionState session_state = client::SessionState::kOpening;
    client::Machine& machine() { return lock ? static_cast<client::Machine&>(*lock) : *session; }
    bool is_session() const { return lock == nullptr; }
  };

  void Turn() override;
  client::Machine* MachineOf(std::uint64_t job) override;
  void Forget() override;
  void OnSession(Job& job, const client::SessionUpdate& update);
  void OnLock(Job& job, const client::LockUpdate& update);
  void CheckWaiter(const Job& job, const client::LockUpdate& update);
  void CheckHolder(const Job& job, const client::LockUpdate& update);
  void Wish();
  void RequestLock(Job& job, std::shared_ptr<client::SessionFlow> session, Duration ttl,
                   const client::FlowOptions& flow);
  void Work(Job& job);
  void Access(const Belief& hold);
  void Break(const Belief& hold);
  void Proclaim(const Job& job);
  static Belief BeliefOf(const Job& job);

  Resources& resources_;
  const Options options_;
  std::unique_ptr<client::CallShared> shared_;
  std::vector<std::unique_ptr<Job>> jobs_;
  std::uint64_t next_job_ = 1;
  bool finishing_ = false;
  BootTime next_wish_{};
};

}  // namespace holdfast::sim
