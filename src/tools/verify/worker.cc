#include "tools/verify/worker.h"

#include <algorithm>
#include <thread>

#include "client/library/lease_deadline.h"
#include "common/base/id.h"

namespace holdfast::verify {

using check::ClientAnswer;
using check::ClientOp;
using check::ClientOpKind;
using check::ClientState;

namespace {

constexpr Duration kThink = Millis(20);
constexpr Duration kShortWork = Millis(15);
// For so long it tries to learn what became of its requests, and to give back what it holds.
constexpr Duration kResolveFor = Seconds(30);
// A client queries the queue this often for its waiter to appear.
constexpr int kQueueQueriesMax = 8;
// This many overtaking readers are more than the rule `order` excuses.
constexpr int kOvertakersMax = 4;

ClientState StateOf(client::LockState state) {
  switch (state) {
    case client::LockState::kAcquiring:
    case client::LockState::kConfirming:
      return ClientState::kWanted;
    case client::LockState::kHeld:
    case client::LockState::kRevoking:
      return ClientState::kSafe;
    case client::LockState::kReleasing:
      return ClientState::kGoing;
    case client::LockState::kReleased:
    case client::LockState::kLost:
    case client::LockState::kNotAcquired:
      break;
  }
  return ClientState::kOver;
}

ClientState StateOf(client::SessionState state) {
  switch (state) {
    case client::SessionState::kOpening:
      return ClientState::kWanted;
    case client::SessionState::kSafe:
      return ClientState::kSafe;
    case client::SessionState::kJeopardy:
      return ClientState::kJeopardy;
    case client::SessionState::kClosing:
      return ClientState::kGoing;
    case client::SessionState::kClosed:
    case client::SessionState::kExpired:
    case client::SessionState::kNotOpened:
      break;
  }
  return ClientState::kOver;
}

}  // namespace

void StopSign::Raise() {
  {
    const std::lock_guard lock(mutex_);
    raised_ = true;
  }
  raised_now_.notify_all();
}

bool StopSign::raised() const {
  const std::lock_guard lock(mutex_);
  return raised_;
}

bool StopSign::Pause(Duration duration) {
  std::unique_lock lock(mutex_);
  return !raised_now_.wait_for(lock, duration, [this] { return raised_; });
}

void Worker::Run() {
  while (!stop_.raised()) {
    const std::uint64_t what = dice_.Next() % (options_.shared ? 22 : 20);
    if (what < 11) {
      PlainLock();
    } else if (what < 14) {
      LibraryLock();
    } else if (what < 15) {
      LibrarySession();
    } else if (what < 16) {
      RawSession();
    } else if (what < 18) {
      WaitAndCancel();
    } else if (what < 20) {
      Election();
    } else {
      WriterAmongReaders();
    }
    // A message of long ago arrives.
    if (const HeldNow& old = old_[dice_.Next() % old_.size()]; OneIn(6) && old.token > 0) {
      TryOldLease(old);
    }
    Pause(kThink);
  }
  Finish();
}

std::string Worker::AnyResource() {
  return options_.prefix + "/" + std::to_string(dice_.Next() % options_.resources);
}

std::string Worker::RestlessResource() {
  const std::uint64_t calm = options_.resources - (options_.resources + 3) / 4;
  return options_.prefix + "/" + std::to_string(calm + dice_.Next() % (options_.resources - calm));
}

std::string Worker::SharedResource(bool restless) {
  const std::uint64_t calm = (options_.resources + 7) / 8;
  return options_.prefix + "/shared/" + std::to_string(restless ? calm : dice_.Next() % calm);
}

client::AcquireRequest Worker::AnyRequest(bool restless) {
  if (!options_.shared || dice_.Next() % 5 >= 2) {
    return NewRequest(restless ? RestlessResource() : AnyResource());
  }
  // The restless resource gets further requests, which meet the lock-delays of its expired holds.
  client::AcquireRequest request = NewRequest(SharedResource(restless || OneIn(6)));
  request.shared = !OneIn(6);
  if (request.shared && !OneIn(4)) {
    request.limit = static_cast<std::uint32_t>(2 + dice_.Next() % 4);
    request.permits = OneIn(5) ? 2 : 1;
  }
  return request;
}

client::AcquireRequest Worker::NewRequest(const std::string& resource) {
  client::AcquireRequest request;
  request.resource = resource;
  request.request_id = client::NewRequestId();
  request.owner = client_.name();
  request.ttl = options_.ttl;
  request.wait = OneIn(2) ? dice_.Between(Millis(1), options_.ttl / 4) : Duration{};
  return request;
}

RecordedClient::Asked Worker::Ask(const client::AcquireRequest& request) {
  RecordedClient::Asked asked = client_.Acquire(request);
  // Superseded: an older attempt, which came later, waits in its place.
  if (asked.answer == ClientAnswer::kNone || asked.refusal == client::RefusalCode::kSuperseded) {
    open_.push_back(request);
  }
  return asked;
}

void Worker::PlainLock() {
  const bool restless = OneIn(16);
  const client::AcquireRequest request = AnyRequest(restless);
  ClientAnswer hurried = ClientAnswer::kNotDone;
  if (OneIn(3)) {
    hurried = client_.Acquire(request, Manner::kHurried).answer;  // asked again in any case
  }
  RecordedClient::Asked asked = Ask(request);
  if (hurried == ClientAnswer::kNone && asked.answer == ClientAnswer::kNotDone) {
    open_.push_back(request);
  }
  if (asked.answer != ClientAnswer::kNone && OneIn(6)) {
    const RecordedClient::Asked again = Ask(request);
    if (again.lease.has_value() && asked.lease.has_value()) {
      asked.lease->promise = client::Later(asked.lease->promise, again.lease->promise);
    }
  }
  if (!asked.lease.has_value()) {
    return;
  }
  HeldNow& lease = *asked.lease;
  if (lease.provisional && !client_.Renew(lease)) {
    left_.push_back(lease);
    return;
  }
  WorkUnder(lease);
  if (!restless) {
    GiveBack(lease);
    if (OneIn(8)) {
      Ask(request);  // it has ended
    }
  } else if (OneIn(2)) {
    left_.push_back(lease);
  } else if (stop_.Pause(lease.promise.until - client_.Now() +
                         dice_.Between(Duration{}, options_.ttl / 4))) {
    // It wakes up as if no time had passed.
    client_.WriteLate(lease);
    TryOldLease(lease);
    client_.Release(lease);
  } else {
    left_.push_back(lease);
  }
}

void Worker::WorkUnder(HeldNow& lease) {
  // Long work outlasts its lease if nothing is renewed.
  const bool is_long = OneIn(80);
  const BootTime end = client_.Now() + (is_long ? options_.ttl * 5 / 4 : kShortWork);
  BootTime renew_at = lease.promise.until - lease.promise.ttl * 2 / 3;
  while (client_.Write(lease) && client_.Now() < end && Pause(is_long ? Millis(100) : Millis(8))) {
    if (client_.Now() >= renew_at || OneIn(8)) {
      client_.Renew(lease);
      renew_at =
          std::max(client_.Now() + Millis(50), lease.promise.until - lease.promise.ttl * 2 / 3);
    }
  }
}

void Worker::GiveBack(HeldNow& lease) {
  if (OneIn(5)) {
    client_.Release(lease, Manner::kHurried);
  }
  const ClientAnswer answer = client_.Release(lease);
  if (answer != ClientAnswer::kYes && answer != ClientAnswer::kNo) {
    left_.push_back(lease);
  }
  if (OneIn(8)) {
    TryOldLease(lease);
  }
  old_[dice_.Next() % old_.size()] = lease;
}

// None of it may do anything but what the lease still allows.
void Worker::TryOldLease(HeldNow lease) {
  if (OneIn(2)) {
    client_.WriteLate(lease);
  }
  if (OneIn(2)) {
    client_.Renew(lease);
  }
  if (OneIn(2)) {
    client_.Release(lease);
  }
}

client::LockCallback Worker::NoteHold(const std::string& request_id) {
  return [client = &client_, request_id](const client::LockUpdate& update) {
    ClientOp op = client->Begin(ClientOpKind::kHoldState, update.resource);
    op.request_id = request_id;
    op.answered = op.invoked;
    op.answer = ClientAnswer::kYes;
    op.state = StateOf(update.state);
    client->Add(std::move(op));
  };
}

void Worker::LibraryLock() {
  client::LockGoal goal;
  goal.acquire = AnyRequest();
  ClientOp op = client_.Begin(ClientOpKind::kAcquire, goal.acquire.resource);
  op.request_id = goal.acquire.request_id;
  op.share = ShareOf(goal.acquire);
  const auto hold = client_.library().Lock(goal, NoteHold(goal.acquire.request_id));
  UseHold(*hold, std::move(op), false);
}

// What the library does in the background is seen as the promises that it relies on. `acquire` is
// what was asked for; without its ttl, since the library may give back what nobody heard of.
void Worker::UseHold(client::Hold& hold, ClientOp acquire, bool leaves_it) {
  const client::LockUpdate first = hold.WaitUntilAcquired();
  if (!first.grant.has_value()) {
    if (first.refusal.has_value()) {
      acquire.answered = client_.Now();
      acquire.answer = ClientAnswer::kNo;
      acquire.refusal = static_cast<core::RefusalCode>(first.refusal->code);
      acquire.cause = CauseOf(first.cause);
    } else if (first.error.has_value() && first.error->code == ErrorCode::kInvalidArgument) {
      client_.Fail(acquire, *first.error);
    }
    client_.Add(std::move(acquire));
    return;
  }
  acquire.answered = client_.Now();
  acquire.answer = ClientAnswer::kYes;
  const HeldNow lease = RecordGrant(*first.grant, acquire);
  if (StateOf(first.state) == ClientState::kSafe) {
    acquire.remaining = std::max(Duration{}, first.deadline - acquire.invoked);
  }
  client_.Add(acquire);
  BootTime promised = acquire.invoked + acquire.remaining;
  const BootTime end = client_.Now() + (OneIn(20) ? options_.ttl * 3 / 2 : kShortWork);
  while (true) {
    const client::LockUpdate now = hold.Current();
    if (StateOf(now.state) == ClientState::kSafe && now.deadline > promised) {
      ClientOp renewal = client_.Begin(ClientOpKind::kRenew, acquire.resource);
      renewal.lease = acquire.lease;
      renewal.answered = renewal.invoked;
      renewal.answer = ClientAnswer::kYes;
      renewal.invoked = *acquire.answered;
      renewal.remaining = now.deadline - renewal.invoked;
      promised = now.deadline;
      client_.Add(std::move(renewal));
    }
    const bool wrote = client_.WriteIf(
        lease, [&] { return hold.EnsureHeld(); }, true);
    if (!wrote || client_.Now() >= end || !Pause(Millis(10))) {
      break;
    }
  }
  if (leaves_it) {
    return;
  }
  ClientOp release = client_.Begin(ClientOpKind::kRelease, acquire.resource);
  release.lease = acquire.lease;
  hold.Release();
  const client::LockUpdate last = hold.WaitUntilOver();
  // Of a hold that was lost it is not known whether the library released it.
  if (last.state == client::LockState::kReleased && last.cause == client::Cause::kReleased) {
    release.answered = client_.Now();
    release.answer = ClientAnswer::kYes;
  }
  client_.Add(std::move(release));
}

void Worker::LibrarySession() {
  ClientOp open = client_.Begin(ClientOpKind::kOpenSession, {});
  client::SessionGoal goal;
  goal.open.owner = client_.name();
  goal.open.ttl = options_.ttl;
  goal.jeopardy = options_.ttl * 2;
  const auto session = client_.library().KeepSession(
      goal, [client = &client_, key = client::NewRequestId()](const client::SessionUpdate& update) {
        ClientOp op = client->Begin(ClientOpKind::kSessionState, {});
        op.session = key;  // it has no other name before it is open
        op.answered = op.invoked;
        op.answer = ClientAnswer::kYes;
        op.state = StateOf(update.state);
        client->Add(std::move(op));
      });
  const client::SessionUpdate opened = session->WaitUntilOpen();
  if (opened.state != client::SessionState::kSafe) {
    return;
  }
  open.answered = client_.Now();
  open.answer = ClientAnswer::kYes;
  open.session = opened.session_id;
  open.remaining = std::max(Duration{}, opened.deadline - open.invoked);
  client_.Add(open);
  std::vector<std::unique_ptr<client::Hold>> holds;  // some end with the session
  for (std::uint64_t locks = 1 + dice_.Next() % 3; locks > 0 && !stop_.raised(); --locks) {
    client::LockGoal lock;
    lock.acquire = AnyRequest();
    lock.acquire.ttl.reset();
    ClientOp op = client_.Begin(ClientOpKind::kAcquire, lock.acquire.resource);
    op.request_id = lock.acquire.request_id;
    op.share = ShareOf(lock.acquire);
    op.session = opened.session_id;
    holds.push_back(session->Lock(lock, NoteHold(lock.acquire.request_id)));
    UseHold(*holds.back(), std::move(op), OneIn(2));
  }
  ClientOp close = client_.Begin(ClientOpKind::kCloseSession, {});
  close.session = opened.session_id;
  session->Close();
  const client::SessionUpdate over = session->WaitUntilOver();
  if (over.state == client::SessionState::kClosed && !over.error.has_value()) {
    close.answered = client_.Now();
    close.answer = ClientAnswer::kYes;
  }
  client_.Add(std::move(close));
}

void Worker::RawSession() {
  client::OpenSessionRequest open;
  open.request_id = client::NewRequestId();
  open.owner = client_.name();
  open.ttl = options_.ttl;
  if (OneIn(2)) {
    client_.OpenSession(open, Manner::kHurried);
  }
  const auto session = client_.OpenSession(open, Manner::kPatient);
  if (!session.has_value()) {
    return;
  }
  if (OneIn(4)) {
    client_.OpenSession(open, Manner::kPatient);
  }
  client::AcquireRequest request = AnyRequest();
  request.ttl.reset();
  request.session_id = *session;
  RecordedClient::Asked asked = Ask(request);
  client_.KeepAlive(*session);
  if (asked.lease.has_value() && (!asked.lease->provisional || client_.Renew(*asked.lease))) {
    client_.Write(*asked.lease);
    client_.KeepAlive(*session);
    if (OneIn(2)) {
      GiveBack(*asked.lease);
    }
  }
  client_.CloseSession(*session);
  if (asked.lease.has_value()) {
    TryOldLease(*asked.lease);
  }
  client_.KeepAlive(*session);
}

void Worker::WaitAndCancel() {
  client::AcquireRequest request = AnyRequest();
  request.wait = options_.ttl / 4;
  RecordedClient::Asked asked;
  std::thread waiter([&] { asked = client_.Acquire(request); });
  Pause(Millis(30));
  const ClientAnswer cancelled = client_.Cancel(request);
  waiter.join();
  if (cancelled == ClientAnswer::kNone || asked.answer == ClientAnswer::kNone || OneIn(3)) {
    asked = Ask(request);
  }
  UseAndRelease(asked);
}

void Worker::UseAndRelease(RecordedClient::Asked& asked) {
  if (asked.lease.has_value()) {
    if (client_.Renew(*asked.lease)) {
      WorkUnder(*asked.lease);
    }
    GiveBack(*asked.lease);
  }
}

// The client holds a lock as a reader, so that its own writer has to wait in the queue.
void Worker::WriterAmongReaders() {
  client::AcquireRequest reader = NewRequest(SharedResource(false));
  reader.shared = true;
  std::optional<HeldNow> reading = Ask(reader).lease;
  if (!reading.has_value()) {
    return;
  }
  client::AcquireRequest writer = NewRequest(reader.resource);
  writer.owner += "/" + Fingerprint(writer.request_id);
  writer.wait = options_.ttl / 4;
  RecordedClient::Asked asked;
  std::thread waiter([&] { asked = client_.Acquire(writer); });
  TryToOvertake(writer);
  GiveBack(*reading);
  waiter.join();
  if (asked.answer == ClientAnswer::kNone || asked.refusal == client::RefusalCode::kSuperseded) {
    asked = Ask(writer);
  }
  UseAndRelease(asked);
}

// Sends readers for as long as they are granted while the writer is seen waiting.
void Worker::TryToOvertake(const client::AcquireRequest& writer) {
  for (int queries = 1; !client_.SeeWaiting(writer); ++queries) {
    if (queries == kQueueQueriesMax || !Pause(Millis(4))) {
      return;
    }
  }
  for (int readers = 0; readers < kOvertakersMax; ++readers) {
    client::AcquireRequest reader = NewRequest(writer.resource);
    reader.shared = true;
    reader.wait = OneIn(2) ? kShortWork : Duration{};
    std::optional<HeldNow> lease = Ask(reader).lease;
    const bool still_waits = client_.SeeWaiting(writer);
    if (lease.has_value()) {
      GiveBack(*lease);
    }
    if (!lease.has_value() || !still_waits) {
      return;
    }
  }
}

void Worker::Election() {
  client::CampaignRequest campaign;
  campaign.acquire = NewRequest(options_.prefix + "/election");
  campaign.value = client_.name();
  RecordedClient::Asked asked = client_.Campaign(campaign);
  if (asked.answer == ClientAnswer::kNone) {
    asked = client_.Campaign(campaign);
  }
  client_.Leader(campaign.acquire.resource);
  if (asked.lease.has_value()) {
    if (!asked.lease->provisional || client_.Renew(*asked.lease)) {
      WorkUnder(*asked.lease);
    }
    GiveBack(*asked.lease);
    client_.Leader(campaign.acquire.resource);
  }
}

// Every request whose end is unknown is asked again until it is known, and everything is given
// back.
void Worker::Finish() {
  const BootTime give_up = client_.Now() + kResolveFor;
  std::vector<client::AcquireRequest> unknown;
  std::swap(unknown, open_);
  for (const client::AcquireRequest& request : unknown) {
    RecordedClient::Asked asked = client_.Acquire(request);
    while (!asked.lease.has_value() && !asked.refusal.has_value() && client_.Now() < give_up) {
      std::this_thread::sleep_for(kThink);
      asked = client_.Acquire(request);
    }
    if (asked.lease.has_value()) {
      left_.push_back(*asked.lease);
    } else if (!asked.refusal.has_value()) {
      open_.push_back(request);
    }
  }
  for (const HeldNow& lease : left_) {
    ClientAnswer answer = client_.Release(lease);
    while ((answer == ClientAnswer::kNone || answer == ClientAnswer::kNotDone) &&
           client_.Now() < give_up) {
      std::this_thread::sleep_for(kThink);
      answer = client_.Release(lease);
    }
  }
}

}  // namespace holdfast::verify
