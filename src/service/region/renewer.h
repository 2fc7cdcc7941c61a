// Renewals of this region's record in the global tier: what they write, when the next one is due,
// and from which moment a successful one counts (rule G1 in docs/internals/protocols/regions.md).
//
// A leader renews four times per validity, and has at most one request to the tier in flight. Every
// request goes through this class, including those that only read. No I/O; not thread-safe.
#pragma once

#include <cstdint>
#include <optional>

#include "service/region/local_region.h"
#include "service/region/tier_cache.h"

namespace holdfast::region {

class Renewer {
 public:
  // A request to the tier. It spans all attempts since the last response.
  struct Request {
    BootTime sent{};        // When the last attempt was sent.
    BootTime first_sent{};  // When the first attempt was sent.
    int attempts = 0;
    bool renews = false;  // Whether the last attempt writes this region's record.
    // The response must be at least this far, or the tier has lost state.
    TierPosition expected = {};
    std::uint64_t renewal_number = 1;
  };

  // `local` and `tier` must outlive the renewer. `now` is when this node became the leader.
  Renewer(const LocalRegion& local, const TierCache& tier, BootTime now)
      : local_(local), tier_(tier), started_at_(now) {}

  // Turns `txn` into a renewal by adding this region's record. Call it last, because the record's
  // token ceiling must be above the floor of each domain that the transaction takes over.
  void AddRenewal(TierTxn& txn) const;
  // Returns whether the log's fencing tokens have come so close to the region's ceiling that it
  // must be raised now. The tier must have this region's record.
  bool IsCeilingLow() const;

  // Records an attempt that is about to be sent, and returns its timeout. `call` is not zero.
  Duration BeginAttempt(std::uint64_t call, bool renews, TierPosition expected, BootTime now);
  // Ends the attempt in flight without a response. The tier may still apply it.
  void OnFailure(BootTime now);
  // Ends the attempt in flight with a response, and returns the request that is now complete.
  Request OnResponse(BootTime now);
  // Returns the time from which the validity counts, or nothing if `request` has not renewed, and
  // schedules the next renewal. `own` is this region's record in the response, and `succeeded`
  // tells whether the guards of the last attempt held.
  std::optional<BootTime> Confirm(const Request& request, const RegionRecord& own, bool succeeded,
                                  BootTime now);
  // Counts a confirmed renewal, after its response has been committed to the log.
  void RecordRenewal(BootTime valid_from, BootTime now);
  // Records a response that does not show this region as a member.
  void RecordGap() { renewing_since_.reset(); }
  // Makes the next renewal due now, or after a short pause.
  void RenewNow(BootTime now) { due_at_ = now; }
  void RenewSoon(BootTime now);

  // Whether `call` is the attempt in flight. Responses to any other call are stale.
  bool IsAwaiting(std::uint64_t call) const { return call_ != 0 && call == call_; }
  // Whether no attempt is in flight, and the pause after a failure is over.
  bool MaySend(BootTime now) const { return call_ == 0 && now >= paused_until_; }
  bool IsDue(BootTime now) const { return now >= due_at_; }
  // Whether an attempt has been sent since the last response.
  bool has_open_request() const { return request_.attempts > 0; }
  // How long the last response took.
  Duration round_trip() const { return round_trip_; }

  // The time from which the last renewal counts. Empty if this leader has not renewed yet.
  std::optional<BootTime> renewed_at() const { return renewed_at_; }
  // Whether the last renewal is at most half a validity old.
  bool IsRenewed(BootTime now) const;
  // Returns for how long renewals have succeeded without a gap, or nothing if they do not now.
  std::optional<Duration> RenewingFor(BootTime now) const;
  // Whether the leader is not renewed although it has led for half a validity.
  bool IsOverdue(BootTime now) const;
  // Whether it is time to ask the other regions for promises. A leader that has never renewed asks
  // earlier, because it has no validity left to use up.
  bool NeedsFailsafe(BootTime now) const;

 private:
  const LocalRegion& local_;
  const TierCache& tier_;
  const BootTime started_at_;
  std::uint64_t call_ = 0;  // Zero while no attempt is in flight.
  Request request_;
  BootTime due_at_{};
  BootTime paused_until_{};
  Duration round_trip_{};
  std::optional<BootTime> renewed_at_;
  std::optional<BootTime> renewing_since_;
};

}  // namespace holdfast::region
