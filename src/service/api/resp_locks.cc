// Turns the arguments of RESP commands into requests about locks and elections.
#include <algorithm>
#include <utility>

#include "common/base/lock_name.h"
#include "service/api/plain_call.h"
#include "service/api/resp_call.h"
#include "service/core/limits.h"

namespace holdfast::api {
namespace {

bool TakeAcquireOption(ArgumentReader& reader, core::Acquire& acquire) {
  if (reader.Take("TTL")) {
    acquire.ttl = reader.Ttl();
  } else if (reader.Take("WAIT")) {
    acquire.wait = reader.Time("wait");
  } else if (reader.Take("OWNER")) {
    acquire.owner = reader.Text("owner");
  } else if (reader.Take("REQUEST")) {
    acquire.request_id = reader.Text("request_id");
  } else if (reader.Take("SESSION")) {
    acquire.session = reader.Id("session_id");
  } else if (reader.Take("META")) {
    const std::string key(reader.Text("metadata"));
    acquire.metadata.push_back({key, std::string(reader.Text("metadata"))});
  } else if (reader.Take("CLIENT")) {
    acquire.client = reader.Client();
  } else {
    return false;
  }
  return true;
}

enum class AcquireKind : std::uint8_t { kExclusive, kShared, kCampaign };

template <AcquireKind kKind>
Result<RespRequest> ReadRespAcquire(ArgumentReader& reader, const std::string& principal) {
  constexpr bool kCampaign = kKind == AcquireKind::kCampaign;
  constexpr bool kShared = kKind == AcquireKind::kShared;
  core::Acquire acquire;
  bool async = false;
  std::optional<std::uint64_t> limit;
  std::optional<std::uint64_t> permits;
  acquire.resource = EscapedLockName(reader.Text("resource"));
  acquire.campaign = kCampaign;
  std::string name_space = reader.Options([&] {
    if (reader.Take("ASYNC")) {
      async = true;
    } else if (kCampaign && reader.Take("VALUE")) {
      acquire.value = std::string(reader.Text("value"));
    } else if (kShared && reader.Take("LIMIT")) {
      limit = reader.Number("limit");
    } else if (kShared && reader.Take("PERMITS")) {
      permits = reader.Number("permits");
    } else {
      return TakeAcquireOption(reader, acquire);
    }
    return true;
  });
  if constexpr (kShared) {
    if (const Result<core::Share> share = core::MakeShare(limit, permits); share.ok()) {
      acquire.share = *share;
    } else {
      reader.Fail(share.error());
    }
  }
  if (acquire.ttl != Duration{} && !IsZero(acquire.session)) {
    reader.Fail(InvalidArgument("ttl", "absent where a session is given",
                                "TTL and SESSION cannot be used together"));
  }
  if (acquire.request_id.empty()) {
    acquire.request_id = ToHex(RandomId());
  }
  std::sort(acquire.metadata.begin(), acquire.metadata.end(),
            [](const auto& a, const auto& b) { return a.key < b.key; });
  std::string request_id = acquire.request_id;
  const bool waits = acquire.wait > Duration{};
  auto request = reader.Finish(core::Command{principal, std::move(name_space), std::move(acquire)});
  if (!request.ok()) {
    return request.error();
  }
  return RespRequest{std::move(*request), std::move(request_id), waits, async};
}

// `Body` is Renew or Release.
template <typename Body>
Result<engine::Request> ReadLease(ArgumentReader& reader, const std::string& principal) {
  Body body;
  body.resource = EscapedLockName(reader.Text("resource"));
  body.lease_id = reader.Id("lease_id");
  const std::string name_space = reader.Options();
  return reader.Finish(core::Command{principal, name_space, std::move(body)});
}

Result<engine::Request> ReadRespProclaim(ArgumentReader& reader, const std::string& principal) {
  core::Proclaim proclaim;
  proclaim.resource = EscapedLockName(reader.Text("resource"));
  proclaim.lease_id = reader.Id("lease_id");
  proclaim.value = std::string(reader.Text("value"));
  const std::string name_space = reader.Options();
  return reader.Finish(core::Command{principal, name_space, std::move(proclaim)});
}

Result<engine::Request> ReadRespCancel(ArgumentReader& reader, const std::string& principal) {
  core::Cancel cancel;
  cancel.resource = EscapedLockName(reader.Text("resource"));
  cancel.request_id = std::string(reader.Text("request_id"));
  const std::string name_space = reader.Options([&] {
    if (reader.Take("OWNER")) {
      cancel.owner = std::string(reader.Text("owner"));
    } else if (reader.Take("CLIENT")) {
      cancel.client = reader.Client();
    } else {
      return false;
    }
    return true;
  });
  return reader.Finish(core::Command{principal, name_space, std::move(cancel)});
}

template <bool kOneHolder>
Result<engine::Request> ReadRespBreak(ArgumentReader& reader, const std::string& principal) {
  core::Break command;
  command.resource = EscapedLockName(reader.Text("resource"));
  if constexpr (kOneHolder) {
    command.token = reader.Number("fencing_token");
    if (command.token == 0) {
      reader.Fail(InvalidArgument("fencing_token", "the token of a holder", "fencing_token is 0"));
    }
  }
  const std::string name_space = reader.Options([&] {
    if (reader.Take("REASON")) {
      command.reason = std::string(reader.Text("reason"));
    } else if (reader.Take("DRYRUN")) {
      command.dry_run = true;
    } else if (reader.Take("NOW")) {
      command.now = true;
    } else if (reader.Take("UNSAFE")) {
      command.unsafe = true;
    } else {
      return false;
    }
    return true;
  });
  return reader.Finish(core::Command{principal, name_space, std::move(command)});
}

std::uint32_t ReadPageSize(ArgumentReader& reader) {
  const std::uint64_t limit = reader.Number("limit");
  if (limit > core::kListPageMax) {
    reader.Fail(InvalidArgument("limit", "0 to " + std::to_string(core::kListPageMax),
                                "limit is " + std::to_string(limit)));
  }
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(limit, core::kListPageMax));
}

Result<engine::Request> ReadRespHolders(ArgumentReader& reader, const std::string& /*principal*/) {
  core::ListHolders list;
  list.resource = EscapedLockName(reader.Text("resource"));
  list.name_space = reader.Options([&] {
    if (reader.Take("LIMIT")) {
      list.page_size = ReadPageSize(reader);
    } else if (reader.Take("AFTER")) {
      list.after = reader.Number("after");
    } else {
      return false;
    }
    return true;
  });
  return reader.Finish(core::Query(std::move(list)));
}

Result<engine::Request> ReadRespList(ArgumentReader& reader, const std::string& /*principal*/) {
  core::List list;
  const std::string name_space = reader.Options([&] {
    if (reader.Take("PREFIX")) {
      list.prefix = EscapedLockPrefix(reader.Text("prefix"));
    } else if (reader.Take("LIMIT")) {
      list.page_size = ReadPageSize(reader);
    } else if (reader.Take("AFTER")) {
      // The position need not be a whole name, so it is escaped like a prefix.
      list.after = EscapedLockPrefix(reader.Text("after"));
    } else {
      return false;
    }
    return true;
  });
  list.name_space = name_space;
  return reader.Finish(core::Query(std::move(list)));
}

// `Query` is Describe or Leader.
template <typename Query>
Result<engine::Request> ReadLook(ArgumentReader& reader, const std::string& /*principal*/) {
  const std::string resource = EscapedLockName(reader.Text("resource"));
  const std::string name_space = reader.Options();
  return reader.Finish(core::Query(Query{name_space, resource}));
}

Result<engine::Request> ReadCheck(ArgumentReader& reader, const std::string& /*principal*/) {
  const std::string resource = EscapedLockName(reader.Text("resource"));
  const std::uint64_t token = reader.Number("fencing_token");
  const std::string name_space = reader.Options();
  return reader.Finish(core::Query(core::CheckToken{name_space, resource, token}));
}

Result<engine::Request> ReadAllot(ArgumentReader& reader, const std::string& principal) {
  const std::string resource = EscapedLockName(reader.Text("resource"));
  const std::string name_space = reader.Options();
  return reader.Finish(core::Command{principal, name_space, core::AllotToken{resource}});
}

}  // namespace

constexpr const char* kAcquireUsage =
    "name [TTL ms | SESSION id] [WAIT ms] [ASYNC] [OWNER o] [REQUEST id] [META key value ...] "
    "[CLIENT id sequence answered_below] [NAMESPACE ns]";

constinit const RespCall kAcquireCall{"HOLDFAST.ACQUIRE", kAcquireUsage, 1,
                                      ReadRespAcquire<AcquireKind::kExclusive>};
constinit const RespCall kAcquireSharedCall{"HOLDFAST.ACQUIRESHARED",
                                            "name [LIMIT n [PERMITS n]], then as HOLDFAST.ACQUIRE",
                                            1, ReadRespAcquire<AcquireKind::kShared>};
constinit const RespCall kReleaseCall{"HOLDFAST.RELEASE", "name lease_id [NAMESPACE ns]", 2,
                                      Plain<ReadLease<core::Release>>};
constinit const RespCall kRenewCall{"HOLDFAST.RENEW", "name lease_id [NAMESPACE ns]", 2,
                                    Plain<ReadLease<core::Renew>>};
constinit const RespCall kCancelCall{
    "HOLDFAST.CANCEL",
    "name request_id [OWNER o] [CLIENT id sequence answered_below] [NAMESPACE ns]", 2,
    Plain<ReadRespCancel>};
constinit const RespCall kDescribeCall{"HOLDFAST.DESCRIBE", "name [NAMESPACE ns]", 1,
                                       Plain<ReadLook<core::Describe>>};
constinit const RespCall kListCall{"HOLDFAST.LIST",
                                   "[PREFIX p] [LIMIT n] [AFTER name] [NAMESPACE ns]", 0,
                                   Plain<ReadRespList>, true};
constinit const RespCall kCheckCall{"HOLDFAST.CHECK", "name fencing_token [NAMESPACE ns]", 2,
                                    Plain<ReadCheck>};
constinit const RespCall kAllotCall{"HOLDFAST.ALLOT", "name [NAMESPACE ns]", 1, Plain<ReadAllot>};
constinit const RespCall kBreakCall{"HOLDFAST.BREAK",
                                    "name REASON text [DRYRUN] [NOW] [UNSAFE] [NAMESPACE ns]", 1,
                                    Plain<ReadRespBreak<false>>};
constinit const RespCall kBreakHolderCall{
    "HOLDFAST.BREAKHOLDER", "name fencing_token REASON text [DRYRUN] [NOW] [UNSAFE] [NAMESPACE ns]",
    2, Plain<ReadRespBreak<true>>};
constinit const RespCall kHoldersCall{"HOLDFAST.HOLDERS",
                                      "name [LIMIT n] [AFTER fencing_token] [NAMESPACE ns]", 1,
                                      Plain<ReadRespHolders>, true};
constinit const RespCall kCampaignCall{"HOLDFAST.CAMPAIGN",
                                       "name VALUE v, then as HOLDFAST.ACQUIRE", 1,
                                       ReadRespAcquire<AcquireKind::kCampaign>};
constinit const RespCall kProclaimCall{"HOLDFAST.PROCLAIM", "name lease_id value [NAMESPACE ns]", 3,
                                       Plain<ReadRespProclaim>};
constinit const RespCall kResignCall{"HOLDFAST.RESIGN", "name lease_id [NAMESPACE ns]", 2,
                                     Plain<ReadLease<core::Release>>};
constinit const RespCall kLeaderCall{"HOLDFAST.LEADER", "name [NAMESPACE ns]", 1,
                                     Plain<ReadLook<core::Leader>>};

}  // namespace holdfast::api
