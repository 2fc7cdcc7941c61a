// Encodes and decodes the messages about the block that follows a recovery.
#include "client/library/decode_parts.h"
#include "client/library/wire.h"
#include "holdfast/v1/admin.pb.h"

namespace holdfast::client {
namespace {

Block BlockOf(const v1::Block& from) {
  return {from.namespace_(), DurationOf(from.locks()), DurationOf(from.quota())};
}

}  // namespace

RawRequest EncodeListBlocks() {
  return Raw("/holdfast.v1.Admin/ListBlocks", v1::ListBlocksRequest());
}

RawRequest EncodeLiftBlock(const std::optional<std::string>& name_space,
                           const std::string& reason) {
  v1::LiftBlockRequest request;
  request.set_name(name_space.value_or(""));
  request.set_all(!name_space.has_value());
  request.set_reason(reason);
  return Raw("/holdfast.v1.Admin/LiftBlock", request);
}

Result<Blocks> DecodeBlocks(std::string_view body) {
  v1::ListBlocksResponse response;
  if (!Parse(body, response)) {
    return Unreadable("ListBlocks");
  }
  Blocks blocks{.namespaces = {}, .new_namespaces = BlockOf(response.new_namespaces())};
  for (const v1::Block& block : response.blocks()) {
    blocks.namespaces.push_back(BlockOf(block));
  }
  return blocks;
}

Result<Block> DecodeLiftedBlock(std::string_view body) {
  v1::LiftBlockResponse response;
  if (!Parse(body, response)) {
    return Unreadable("LiftBlock");
  }
  return BlockOf(response.left());
}

}  // namespace holdfast::client
