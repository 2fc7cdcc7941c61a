// The API methods about locks and elections. An election is a lock with a value.
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "service/api/any_verb.h"

namespace holdfast::api {

std::vector<Row> LockTable() {
  return {
      {AnyVerbOf<kAcquire>(), "holdfast.v1.Locks.Acquire", "/v1/locks/acquire", Http::kPost,
       &kAcquireCall},
      {AnyVerbOf<kRelease>(), "holdfast.v1.Locks.Release", "/v1/locks/release", Http::kPost,
       &kReleaseCall},
      {AnyVerbOf<kRenew>(), "holdfast.v1.Locks.Renew", "/v1/locks/renew", Http::kPost, &kRenewCall},
      {AnyVerbOf<kAcquireShared>(), "holdfast.v1.Locks.AcquireShared", "/v1/locks/acquire-shared",
       Http::kPost, &kAcquireSharedCall},
      {AnyVerbOf<kCancel>(), "holdfast.v1.Locks.Cancel", "/v1/locks/cancel", Http::kPost,
       &kCancelCall},
      {AnyVerbOf<kDescribe>(), "holdfast.v1.Locks.Describe", "/v1/locks/describe", Http::kGetOrPost,
       &kDescribeCall},
      {AnyVerbOf<kList>(), "holdfast.v1.Locks.List", "/v1/locks/list", Http::kGetOrPost,
       &kListCall},
      {AnyVerbOf<kListHolders>(), "holdfast.v1.Locks.ListHolders", "/v1/locks/holders",
       Http::kGetOrPost, &kHoldersCall},
      {AnyVerbOf<kCheckToken>(), "holdfast.v1.Locks.CheckToken", "/v1/locks/check-token",
       Http::kGetOrPost, &kCheckCall},
      {AnyVerbOf<kBreak>(), "holdfast.v1.Locks.Break", "/v1/locks/break", Http::kPost, &kBreakCall},
      {AnyVerbOf<kBreakHolder>(), "holdfast.v1.Locks.BreakHolder", "/v1/locks/break-holder",
       Http::kPost, &kBreakHolderCall},
      {AnyVerbOf<kAllotToken>(), "holdfast.v1.Locks.AllotToken", "/v1/locks/allot-token",
       Http::kPost, &kAllotCall},
  };
}

std::vector<Row> ElectionTable() {
  return {
      {AnyVerbOf<kCampaign>(), "holdfast.v1.Elections.Campaign", "/v1/elections/campaign",
       Http::kPost, &kCampaignCall},
      {AnyVerbOf<kProclaim>(), "holdfast.v1.Elections.Proclaim", "/v1/elections/proclaim",
       Http::kPost, &kProclaimCall},
      {AnyVerbOf<kResign>(), "holdfast.v1.Elections.Resign", "/v1/elections/resign", Http::kPost,
       &kResignCall},
      {AnyVerbOf<kLeader>(), "holdfast.v1.Elections.Leader", "/v1/elections/leader",
       Http::kGetOrPost, &kLeaderCall},
  };
}

}  // namespace holdfast::api
