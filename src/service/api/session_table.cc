#include "holdfast/v1/sessions.pb.h"
#include "service/api/any_verb.h"

namespace holdfast::api {

std::vector<Row> SessionTable() {
  return {
      {AnyVerbOf<kOpenSession>(), "holdfast.v1.Sessions.Open", "/v1/sessions/open", Http::kPost,
       &kOpenSessionCall},
      {AnyVerbOf<kKeepAlive>(), "holdfast.v1.Sessions.KeepAlive", "/v1/sessions/keep-alive",
       Http::kPost, &kKeepAliveCall},
      {AnyVerbOf<kCloseSession>(), "holdfast.v1.Sessions.Close", "/v1/sessions/close", Http::kPost,
       &kCloseSessionCall},
      {AnyVerbOf<kDescribeSession>(), "holdfast.v1.Sessions.DescribeSession",
       "/v1/sessions/describe", Http::kPost, &kDescribeSessionCall},
  };
}

}  // namespace holdfast::api
