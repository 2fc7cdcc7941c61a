// The calls with which a supervisor manages etcd. Each blocks, and may be repeated.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "holdfast/result.h"
#include "service/cluster/observation.h"
#include "service/cluster/supervisor/channels.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::cluster {

class EtcdAdmin {
 public:
  // Talks to the member at `address`. `channels` must outlive the object.
  EtcdAdmin(Channels& channels, std::string address)
      : channels_(channels), address_(std::move(address)) {}

  Result<MemberStatus> ReadStatus();
  // `prefix` is the setting etcd.prefix.
  Result<View> ReadView(const std::string& prefix);

  // The conditions under which a transaction still acts for the holder that was checked.
  using Fence = std::vector<journal::etcd::Guard>;
  // Fails unless `holder` is empty or holds the stored record. A command that was paused must not
  // continue a change that another one has taken over.
  Result<Fence> CheckHolder(const std::string& holder);

  struct NewLearner {
    std::uint64_t id = 0;
    std::vector<Member> members;
  };
  Result<NewLearner> AddLearner(const Machine& machine);
  Status Promote(std::uint64_t member_id);
  Status RemoveMember(std::uint64_t member_id);
  // The member at the address must be the leader.
  Status MoveLeader(std::uint64_t member_id);

  // Fails unless the stored list still has this revision, which is 0 if there is none. `fence` is
  // a result of CheckHolder, and makes the call fail if the holder has changed since.
  Status StoreMachines(const Machines& machines, std::int64_t revision, const Fence& fence = {});
  Status DeleteNodeRecord(const std::string& prefix, const std::string& node);

  // The view of the result is empty.
  Result<StoredRecord> ReadRecord();
  // Fails unless the stored record still has this revision, which is 0 if there is none.
  Status StoreRecord(const std::string& holder, const std::string& text, std::int64_t revision);

  Status Compact(std::int64_t revision);
  // Defragments the member at the address, which serves nothing meanwhile.
  Status Defragment();
  Status ClearSpaceAlarms();

 private:
  Result<journal::etcd::TxnResult> Transact(const journal::etcd::Txn& txn, Duration timeout);
  Status Change(const char* method, const google::protobuf::MessageLite& request, Duration timeout);

  Channels& channels_;
  const std::string address_;
};

}  // namespace holdfast::cluster
