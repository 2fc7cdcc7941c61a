// Turns the arguments of RESP commands into requests about sessions.
#include <utility>

#include "service/api/plain_call.h"
#include "service/api/resp_call.h"

namespace holdfast::api {
namespace {

Result<RespRequest> ReadOpenSession(ArgumentReader& reader, const std::string& principal) {
  RespRequest call;
  core::OpenSession open;
  std::string name_space = reader.Options([&] {
    if (reader.Take("TTL")) {
      open.ttl = reader.Ttl();
    } else if (reader.Take("OWNER")) {
      open.owner = std::string(reader.Text("owner"));
    } else if (reader.Take("REQUEST")) {
      open.request_id = std::string(reader.Text("request_id"));
    } else if (reader.Take("CLIENT")) {
      open.client = reader.Client();
    } else {
      return false;
    }
    return true;
  });
  if (open.request_id.empty()) {
    open.request_id = ToHex(RandomId());
  }
  call.request_id = open.request_id;
  auto request = reader.Finish(core::Command{principal, std::move(name_space), std::move(open)});
  if (!request.ok()) {
    return request.error();
  }
  call.request = std::move(*request);
  return call;
}

// `Body` is KeepAlive or CloseSession.
template <typename Body>
Result<engine::Request> ReadSession(ArgumentReader& reader, const std::string& principal) {
  const Id128 id = reader.Id("session_id");
  const std::string name_space = reader.Options();
  return reader.Finish(core::Command{principal, name_space, Body{id}});
}

Result<engine::Request> ReadRespDescribeSession(ArgumentReader& reader,
                                                const std::string& /*principal*/) {
  const Id128 id = reader.Id("session_id");
  const std::string name_space = reader.Options();
  return reader.Finish(core::Query(core::DescribeSession{name_space, id}));
}

}  // namespace

constinit const RespCall kOpenSessionCall{
    "HOLDFAST.SESSION.OPEN",
    "[TTL ms] [OWNER o] [REQUEST id] [CLIENT id sequence answered_below] [NAMESPACE ns]", 0,
    ReadOpenSession};
constinit const RespCall kKeepAliveCall{"HOLDFAST.SESSION.KEEPALIVE", "session_id [NAMESPACE ns]",
                                        1, Plain<ReadSession<core::KeepAlive>>};
constinit const RespCall kCloseSessionCall{"HOLDFAST.SESSION.CLOSE", "session_id [NAMESPACE ns]", 1,
                                           Plain<ReadSession<core::CloseSession>>};
constinit const RespCall kDescribeSessionCall{
    "HOLDFAST.SESSION.DESCRIBE", "session_id [NAMESPACE ns]", 1, Plain<ReadRespDescribeSession>};

}  // namespace holdfast::api
