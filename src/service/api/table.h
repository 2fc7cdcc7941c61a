// The tables of the API: one row for each method, with its gRPC name, HTTP path and RESP command.
// The fronts read them. A test compares them with the commands of the core and with the .proto
// files.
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

// A Verb of convert.h whose message types are known only at run time.
struct AnyVerb {
  const char* name = "";
  Access access = Access::kUser;
  // These return empty messages, which serve as prototypes.
  const google::protobuf::Message& (*request)() = nullptr;
  const google::protobuf::Message& (*response)() = nullptr;
  // These convert between the messages and the JSON of the HTTP front (json/mapping.h).
  Status (*from_json)(std::string_view text, google::protobuf::Message& request) = nullptr;
  std::string (*to_json)(const google::protobuf::Message& response) = nullptr;
  Result<EngineRequest> (*read)(google::protobuf::Message& request,
                                const std::string& principal) = nullptr;
  Status (*write)(const google::protobuf::Message& request, engine::Reply& reply,
                  google::protobuf::Message& response) = nullptr;
  // Whether the response may take as long as the caller is willing to wait. Null means never.
  bool (*may_wait)(const google::protobuf::Message& request) = nullptr;
  // Runs after the request has been permitted, and may adapt it to the caller. It may be null.
  void (*prepare)(const Surroundings& server, const Caller& caller,
                  const google::protobuf::Message& request,
                  EngineRequest& engine_request) = nullptr;
  // Adds to the response what the replicated state does not know. It may be null.
  void (*complete)(const Surroundings& server, const Caller& caller,
                   const google::protobuf::Message& request,
                   google::protobuf::Message& response) = nullptr;
};

// kGetOrPost is for methods that only read and whose URL contains no capability, since URLs are
// logged.
enum class Http : std::uint8_t { kPost, kGetOrPost };

struct Row {
  AnyVerb verb;
  const char* rpc;   // The gRPC method, as the .proto files name it.
  const char* path;  // The HTTP path.
  Http methods;
  const RespCall* resp;
  const char* why_no_resp = "";  // The reason, if `resp` is null.
};

// Returns the rows of all parts. The most frequent methods come first, because RESP searches in
// this order.
const std::vector<Row>& Table();

// Whether the method with this name is about one node, so that an agent cannot pass it on.
bool IsAboutNode(std::string_view verb);

// These return the rows of one part each.
std::vector<Row> LockTable();
std::vector<Row> SessionTable();
std::vector<Row> ElectionTable();
std::vector<Row> RunTable();
std::vector<Row> AdminTable();
std::vector<Row> QuotaTable();
std::vector<Row> CentralQuotaTable();
std::vector<Row> RegionTable();
std::vector<Row> GossipTable();
std::vector<Row> RecoveryTable();
std::vector<Row> InspectionTable();
std::vector<Row> IdentityTable();

}  // namespace holdfast::api
