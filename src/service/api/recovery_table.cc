// The API methods about the block after a restore or recovery.
#include <algorithm>
#include <utility>

#include "holdfast/v1/admin.pb.h"
#include "service/api/any_verb.h"
#include "service/api/fields.h"

namespace holdfast::api {
namespace {

void WriteBlock(const std::string& name, const core::BlockTimes& times, v1::Block& out) {
  out.set_namespace_(name);
  WriteDuration(times.locks, *out.mutable_locks());
  WriteDuration(times.quota, *out.mutable_quota());
}

Result<EngineRequest> ReadListBlocks(v1::ListBlocksRequest& /*request*/,
                                     const std::string& /*principal*/) {
  return EngineRequest(core::Query(core::ListBlocks{}));
}

Status WriteListBlocks(const v1::ListBlocksRequest& /*request*/, engine::Reply& reply,
                       v1::ListBlocksResponse& response) {
  const auto view = ViewOf<core::BlocksView>(reply, "", "ListBlocks");
  if (!view.ok()) {
    return view.error();
  }
  for (const core::NamespaceBlock& block : (*view)->namespaces) {
    WriteBlock(block.name, block.times, *response.add_blocks());
  }
  WriteBlock({}, (*view)->others, *response.mutable_new_namespaces());
  return {};
}

// Removes the namespaces that the caller may not use.
void HideOtherBlocks(const Surroundings& /*server*/, const Caller& caller,
                     const google::protobuf::Message& /*request*/,
                     google::protobuf::Message& response) {
  auto& blocks = *dynamic_cast<v1::ListBlocksResponse&>(response).mutable_blocks();
  const auto hidden = [&](const v1::Block& block) { return !MayUse(caller, block.namespace_()); };
  blocks.erase(std::remove_if(blocks.begin(), blocks.end(), hidden), blocks.end());
}

// Lifting every block needs a field of its own, so that a forgotten name does not do it by
// accident.
Result<EngineRequest> ReadLiftBlock(v1::LiftBlockRequest& request, const std::string& principal) {
  FieldReader reader;
  reader.Require(request.all() == request.name().empty(), "name", "either a namespace or all",
                 "must be set unless all is set, and cannot be used together with it");
  return reader.Finish(
      core::Command{principal, "", core::LiftBlock{request.name(), request.reason()}});
}

Status WriteLiftBlock(const v1::LiftBlockRequest& request, engine::Reply& reply,
                      v1::LiftBlockResponse& response) {
  const auto lifted = OutcomeOf<core::BlockLifted>(reply, request.name(), "LiftBlock");
  if (!lifted.ok()) {
    return lifted.error();
  }
  response.set_lifted((*lifted)->Succeeded());
  WriteBlock(request.name(), (*lifted)->left, *response.mutable_left());
  return {};
}

constexpr Verb<v1::ListBlocksRequest, v1::ListBlocksResponse> kListBlocks{
    "ListBlocks", Access::kUser, ReadListBlocks, WriteListBlocks};
constexpr Verb<v1::LiftBlockRequest, v1::LiftBlockResponse> kLiftBlock{
    "LiftBlock", Access::kAdmin, ReadLiftBlock, WriteLiftBlock};

}  // namespace

std::vector<Row> RecoveryTable() {
  constexpr const char* kWhyNoResp = "administration is available only over gRPC and HTTP";
  AnyVerb list = AnyVerbOf<kListBlocks>();
  list.complete = HideOtherBlocks;
  return {
      {list, "holdfast.v1.Admin.ListBlocks", "/v1/namespaces/blocks", Http::kGetOrPost, nullptr,
       kWhyNoResp},
      {AnyVerbOf<kLiftBlock>(), "holdfast.v1.Admin.LiftBlock", "/v1/namespaces/unblock",
       Http::kPost, nullptr, kWhyNoResp},
  };
}

}  // namespace holdfast::api
