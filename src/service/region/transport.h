// The network as a node of a region sees it: the global tier, and links to the other regions. The
// server implements this with gRPC, and the simulator with virtual time.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/time.h"
#include "service/region/tier.h"

namespace holdfast::region {

// No method blocks or calls back from inside. Results are delivered later, to RegionRouter.
class Transport {
 public:
  virtual ~Transport() = default;

  // Sends a transaction to the global tier. Exactly one OnTierResponse follows, after `timeout` at
  // the latest.
  virtual void SendToTier(std::uint64_t call, const etcd::Txn& txn, Duration timeout) = 0;
  // Watches all keys of the tier, starting at the revision `from`. It replaces any earlier watch.
  virtual void WatchTier(std::uint64_t watch, etcd::Revision from) = 0;
  virtual void StopTierWatch() = 0;

  // Opens a link to one node of another region. The link carries frames in order, until
  // OnLinkBroken reports its end or CloseLink is called.
  virtual void OpenLink(const std::string& region, std::uint64_t link,
                        const std::string& address) = 0;
  virtual void SendFrame(const std::string& region, std::uint64_t link, std::string frame) = 0;
  virtual void CloseLink(const std::string& region) = 0;
};

}  // namespace holdfast::region
