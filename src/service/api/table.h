// The tables of the API: every verb, and every way to it. The fronts read them; a test compares
// them with the commands of the core and with the .proto files.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "service/api/auth.h"
#include "service/api/convert.h"
#include "service/api/resp_call.h"
#include "service/engine/front.h"

namespace google::protobuf {
class Message;
}

namespace holdfast::api {

// A Verb of convert.h whose messages are known at run time only.
struct AnyVerb {
  const char* name = "";
  Access access = Access::kUser;
  // Empty ones, to make others of.
  const google::protobuf::Message& (*request)() = nullptr;
  const google::protobuf::Message& (*response)() = nullptr;
  Result<EngineRequest> (*read)(google::protobuf::Message& request,
                                const std::string& principal) = nullptr;
  Status (*write)(const google::protobuf::Message& request, engine::Reply& reply,
                  google::protobuf::Message& response) = nullptr;
  // Whether the answer may take as long as the caller is willing to wait. Null: never.
  bool (*may_wait)(const google::protobuf::Message& request) = nullptr;
  // Adds to the response what the state does not know. Null: there is nothing.
  void (*complete)(const Surroundings& server, const Caller& caller,
                   const google::protobuf::Message& request,
                   google::protobuf::Message& response) = nullptr;
};

// kGetOrPost: it only reads, and no capability stands in its URL, which others log.
enum class Http : std::uint8_t { kPost, kGetOrPost };

struct Row {
  AnyVerb verb;
  const char* rpc;   // the method of gRPC, as the .proto files name it
  const char* path;  // of HTTP
  Http methods;
  const RespCall* resp;
  const char* why_no_resp = "";  // where `resp` is null
};

// Of all parts. Those that are asked for most come first, since RESP searches in this order.
const std::vector<Row>& Table();

// Whether the answer to the verb of that name is a node's own, which an agent cannot pass on.
bool IsAboutNode(std::string_view verb);

// Each part has its own.
std::vector<Row> LockTable();
std::vector<Row> SessionTable();
std::vector<Row> ElectionTable();
std::vector<Row> AdminTable();
std::vector<Row> QuotaTable();
std::vector<Row> RegionTable();
std::vector<Row> GossipTable();
std::vector<Row> RecoveryTable();

}  // namespace holdfast::api
