// Registers the ListMembers method in the API table.
#include "holdfast/v1/gossip.pb.h"
#include "service/api/any_verb.h"
#include "service/api/gossip.h"

namespace holdfast::api {
namespace {

Result<EngineRequest> ReadMembers(v1::ListMembersRequest& /*request*/,
                                  const std::string& /*principal*/) {
  return EngineRequest(core::Query(core::GetCounts{}));
}

// Errors from the engine are ignored, except for failed authentication, because the member list is
// most useful when the log is unavailable.
Status WriteMembers(const v1::ListMembersRequest& /*request*/, engine::Reply& reply,
                    v1::ListMembersResponse& /*response*/) {
  const Error* error = std::get_if<Error>(&reply.answer);
  return error != nullptr && error->code == ErrorCode::kUnauthenticated ? Status(*error) : Status();
}

constexpr Verb<v1::ListMembersRequest, v1::ListMembersResponse> kListMembers{
    "ListMembers", Access::kUser, ReadMembers, WriteMembers};

}  // namespace

void Complete(const Surroundings& server, const Caller& /*caller*/,
              const v1::ListMembersRequest& /*request*/, v1::ListMembersResponse& response) {
  if (server.members) {
    server.members(response);
  }
}

std::vector<Row> GossipTable() {
  return {{AnyVerbOf<kListMembers>(), "holdfast.v1.Gossip.ListMembers", "/v1/members",
           Http::kGetOrPost, nullptr, "members can be listed only over gRPC and HTTP"}};
}

}  // namespace holdfast::api
