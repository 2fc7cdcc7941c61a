// The verbs of the client library, each taken down with its times and its answer. Blocking.
// Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "client/library/lease_deadline.h"
#include "common/base/clock.h"
#include "holdfast/client.h"
#include "tools/check/client_history.h"
#include "tools/verify/recorder.h"

namespace holdfast::verify {

// What all clients of a run share. Thread-safe where its parts are.
struct Scene {
  Recorder* recorder = nullptr;
  ProtectedResources* resources = nullptr;
  std::string name_space;  // as the history shows it

  // An error that asking again does not mend, such as a ttl outside of the policy: the first ends
  // the run.
  void NoteFatal(const Error& error);
  std::optional<Error> fatal() const;

 private:
  mutable std::mutex mutex_;
  std::optional<Error> fatal_;  // under mutex_
};

struct HeldNow {
  std::string resource;
  std::string lease_id;
  std::uint64_t token = 0;  // The token in its fence, which for a shared hold is the generation.
  client::LeasePromise promise;
  bool provisional = false;
  std::optional<std::uint32_t> slot = {};
  std::uint64_t slot_token = 0;
};

// Returns how the request wants to share its lock, or nothing if it is exclusive.
std::optional<core::Share> ShareOf(const client::AcquireRequest& request);
// Copies the lease, its mode and its fences into the acquire. The result has no promise yet.
HeldNow RecordGrant(const client::Grant& grant, check::ClientOp& acquire);

enum class Manner {
  kPatient,
  kHurried,  // waits hardly longer than an answer takes, so that some are lost
};

class RecordedClient {
 public:
  // `patient` and `hurried` differ in their timeout; both outlive this, as does the scene.
  RecordedClient(Scene& scene, std::string name, client::Client& patient, client::Client& hurried)
      : scene_(scene), name_(std::move(name)), patient_(patient), hurried_(hurried) {}

  struct Asked {
    check::ClientAnswer answer = check::ClientAnswer::kNone;
    std::optional<HeldNow> lease;  // granted
    std::optional<client::RefusalCode> refusal;
  };
  Asked Acquire(const client::AcquireRequest& request, Manner manner = Manner::kPatient);
  Asked Campaign(const client::CampaignRequest& request);
  // False: it is over, or nothing is known.
  bool Renew(HeldNow& lease);
  check::ClientAnswer Release(const HeldNow& lease, Manner manner = Manner::kPatient);
  check::ClientAnswer Cancel(const client::AcquireRequest& request);
  void Leader(const std::string& resource);
  // Returns whether the lock's queue has an attached waiter with the owner of this request, and
  // records it if so. No other request may have that owner.
  bool SeeWaiting(const client::AcquireRequest& request);

  // The id, once it is open.
  std::optional<std::string> OpenSession(const client::OpenSessionRequest& request, Manner manner);
  void KeepAlive(const std::string& session_id);
  void CloseSession(const std::string& session_id);

  // Writes if the lease may still be used; false: it may not.
  bool Write(const HeldNow& lease);
  // Writes without a look at the lease, as one that was paused after it.
  void WriteLate(const HeldNow& lease);
  // Presents the lease's fence to the resource, and its slot fence to the slot. `may` is asked
  // after the time was noted.
  bool WriteIf(const HeldNow& lease, const std::function<bool()>& may, bool checked);

  BootTime Now() { return clock_.Now(); }
  const std::string& name() const { return name_; }
  client::Client& library() { return patient_; }
  check::ClientOp Begin(check::ClientOpKind kind, const std::string& resource);
  void Add(check::ClientOp op) { scene_.recorder->Add(std::move(op)); }
  // An answer of the client library that is none.
  void Fail(check::ClientOp& op, const Error& error);

 private:
  client::Client& For(Manner manner) { return manner == Manner::kPatient ? patient_ : hurried_; }
  Asked Answered(check::ClientOp op, const client::AcquireRequest& request,
                 const Result<client::AcquireResult>& result);
  void Close(check::ClientOp& op, check::ClientAnswer answer);

  Scene& scene_;
  const std::string name_;
  client::Client& patient_;
  client::Client& hurried_;
  SystemClock clock_;
};

// Both enumerations have the numbers of the API.
inline core::Cause CauseOf(client::Cause cause) {
  return static_cast<core::Cause>(cause);
}

}  // namespace holdfast::verify
