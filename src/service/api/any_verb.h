// Erases the message types of a Verb, so that it fits into a row of a table. Only the tables
// include this.
#pragma once

#include <type_traits>

#include "service/api/json/mapping.h"
#include "service/api/table.h"

namespace holdfast::api {

template <const auto& kVerb>
AnyVerb AnyVerbOf() {
  using Request = typename std::remove_cvref_t<decltype(kVerb)>::RequestType;
  using Response = typename std::remove_cvref_t<decltype(kVerb)>::ResponseType;
  using google::protobuf::Message;
  AnyVerb verb;
  verb.name = kVerb.name;
  verb.access = kVerb.access;
  verb.request = []() -> const Message& { return Request::default_instance(); };
  verb.response = []() -> const Message& { return Response::default_instance(); };
  verb.from_json = [](std::string_view text, Message& request) {
    return JsonToMessage(text, static_cast<Request&>(request));
  };
  verb.to_json = [](const Message& response) {
    return MessageToJson(static_cast<const Response&>(response));
  };
  verb.read = [](Message& request, const std::string& principal) {
    return kVerb.read(static_cast<Request&>(request), principal);
  };
  verb.write = [](const Message& request, engine::Reply& reply, Message& response) {
    return kVerb.write(static_cast<const Request&>(request), reply,
                       static_cast<Response&>(response));
  };
  if constexpr (requires(const Request& request) { MayWait(request); }) {
    verb.may_wait = [](const Message& request) {
      return MayWait(static_cast<const Request&>(request));
    };
  }
  if constexpr (requires(const Surroundings& server, const Caller& caller, const Request& request,
                         EngineRequest& engine_request) {
                  Prepare(server, caller, request, engine_request);
                }) {
    verb.prepare = [](const Surroundings& server, const Caller& caller, const Message& request,
                      EngineRequest& engine_request) {
      Prepare(server, caller, static_cast<const Request&>(request), engine_request);
    };
  }
  if constexpr (requires(const Surroundings& server, const Caller& caller, const Request& request,
                         Response& response) { Complete(server, caller, request, response); }) {
    verb.complete = [](const Surroundings& server, const Caller& caller, const Message& request,
                       Message& response) {
      Complete(server, caller, static_cast<const Request&>(request),
               static_cast<Response&>(response));
    };
  }
  return verb;
}

}  // namespace holdfast::api
