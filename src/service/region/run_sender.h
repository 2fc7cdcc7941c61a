// Copies the records of runs of each domain that is moving to its successor's log (rule G7 in
// docs/internals/protocols/regions.md).
//
// One piece is in flight for each domain. The successor's log knows how far its copy has come, and
// says so in each response, so a new leader on either side continues where the last one stopped.
// core/domains/run_copies.h describes both logs' side. No I/O; not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/peer_regions.h"

namespace holdfast::region {

class RunSender {
 public:
  // All arguments must outlive this object.
  RunSender(const LocalRegion& local, InternalClient& client, const PeerRegions& peers)
      : local_(local), client_(client), peers_(peers) {}

  // Sends the pieces that are due. The methods about a moving domain need a call after each commit.
  void Advance(BootTime now);

  // Whether the successor has all records of a moving domain.
  bool IsCopied(const std::string& domain) const;
  // Whether it lacks at most what was recorded while the last piece was in flight.
  bool IsNearlyCopied(const std::string& domain) const;
  // Returns for how long the copy has made no progress although it is incomplete.
  Duration StalledFor(const std::string& domain, BootTime now) const;
  // Returns why the last piece was not stored, or an empty string.
  std::string LastError(const std::string& domain) const;

  // Whether this region's log is of a release that drops the records when it releases a domain.
  bool DropsRunsAtRelease() const;
  // Whether WhyNotCopy lacks its facts, because this leader's first probes are still under way.
  bool AwaitsProbes(const std::string& domain) const;
  // Returns why an active domain's records cannot move to that region now, or an empty string.
  std::string WhyNotCopy(const std::string& domain, const std::string& to) const;

 private:
  // What a confirmation is valid for. If any of it changes, the copy has to be confirmed again.
  struct Target {
    std::uint64_t epoch = 0;
    std::uint64_t version = 0;
    std::string region;
    Id128 log_id{};

    bool operator==(const Target&) const = default;
  };
  struct Transfer {
    Target target;
    // The successor has confirmed the records up to this number.
    std::optional<std::uint64_t> through;
    // Whether no record followed the last confirmed piece when that was read.
    bool caught_up = false;
    bool in_flight = false;
    // Since when the successor has confirmed nothing, while it lacks something.
    std::optional<BootTime> waiting_since;
    BootTime retry_at{};
    std::string last_error;
  };

  // Returns nothing unless the domain is moving away, and the tier has not learned of its release.
  std::optional<Target> TargetOf(const std::string& domain) const;
  // Returns null unless the transfer is for the domain's present target.
  const Transfer* FindCurrent(const std::string& domain) const;
  void SendPiece(const std::string& domain, Transfer& transfer, BootTime now);
  void RecordResponse(const std::string& domain, Transfer& transfer, engine::Reply& reply,
                      BootTime now) const;
  void DiscardCopy(const std::string& domain, const Target& former, BootTime now);

  const LocalRegion& local_;
  InternalClient& client_;
  const PeerRegions& peers_;
  std::map<std::string, Transfer> transfers_;  // By domain. An entry is never removed.
};

}  // namespace holdfast::region
