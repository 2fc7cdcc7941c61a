// Helpers that the sources which decode responses and encode requests have in common.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/library/machine.h"
#include "common/base/lock_name.h"
#include "holdfast/result.h"
#include "holdfast/run_once.h"
#include "holdfast/time.h"
#include "holdfast/types.h"

namespace google::protobuf {
class Duration;
class Timestamp;
}  // namespace google::protobuf

namespace holdfast::v1 {
class Holder;
class Process;
class Refusal;
class Run;
class Share;
class Sharing;
class Waiter;
}  // namespace holdfast::v1

namespace holdfast::client {

// Saturates, so that no response of a faulty service can cause an overflow.
Duration DurationOf(const google::protobuf::Duration& from);
void WriteDuration(Duration from, google::protobuf::Duration& to);
WallTime TimeOf(const google::protobuf::Timestamp& from);
Holder HolderOf(const v1::Holder& from);
Refusal RefusalOf(const v1::Refusal& from);
RunRecord RunRecordOf(const v1::Run& from);
Waiter WaiterOf(const v1::Waiter& from);
ProcessInfo ProcessOf(const v1::Process& from);
LockShare ShareOf(const v1::Share& from);
LockSharing SharingOf(const v1::Sharing& from);

// Each of these reads a field that several messages have under the same name.
template <typename Message>
std::optional<Holder> HolderIn(const Message& from) {
  return from.has_holder() ? std::optional(HolderOf(from.holder())) : std::nullopt;
}
template <typename Message>
std::vector<Holder> HoldersIn(const Message& from) {
  std::vector<Holder> holders(static_cast<std::size_t>(from.holders().size()));
  std::transform(from.holders().begin(), from.holders().end(), holders.begin(), HolderOf);
  return holders;
}
template <typename Message>
std::optional<std::uint32_t> HolderCountIn(const Message& from) {
  return from.has_holders() ? std::optional(from.holders()) : std::nullopt;
}
template <typename Message>
std::optional<ProcessInfo> ProcessIn(const Message& from) {
  return from.has_process() ? std::optional(ProcessOf(from.process())) : std::nullopt;
}
template <typename Message>
std::optional<LockShare> ShareIn(const Message& from) {
  return from.has_shared() ? std::optional(ShareOf(from.shared())) : std::nullopt;
}
template <typename Message>
std::optional<LockSharing> SharingIn(const Message& from) {
  return from.has_sharing() ? std::optional(SharingOf(from.sharing())) : std::nullopt;
}
template <typename Message>
std::optional<std::uint32_t> SlotIn(const Message& from) {
  return from.has_slot() ? std::optional(from.slot()) : std::nullopt;
}

// The enumerators have the numbers of the API. A newer server may send one that this build does not
// know, which becomes the unspecified one.
template <typename Enum>
Enum EnumOrUnspecified(int number, Enum last) {
  return number >= 0 && number <= static_cast<int>(last) ? static_cast<Enum>(number) : Enum{};
}

Error Unreadable(const char* what);

template <typename Message>
bool Parse(std::string_view body, Message& message) {
  return message.ParseFromArray(body.data(), static_cast<int>(body.size()));
}

// Protobuf validates UTF-8 when it parses a message, but not when it writes one.
template <typename Message>
RawRequest Raw(const char* method, const Message& message) {
  RawRequest request{method, message.SerializeAsString()};
  const bool ascii = std::all_of(request.body.begin(), request.body.end(),
                                 [](char c) { return static_cast<unsigned char>(c) < 0x80; });
  request.is_text = ascii || Message().ParseFromString(request.body);
  return request;
}

// Makes the request reject a response that names another lock or request ID. An empty text on
// either side is not compared.
template <typename Response>
RawRequest Expecting(RawRequest request, const std::string& resource,
                     const std::string& request_id = {}) {
  request.is_own_response = [resource, request_id](const std::string& body) {
    Response response;
    bool is_own = true;
    Parse(body, response);  // The decoder reports a body that cannot be read.
    if constexpr (requires { response.resource(); }) {
      is_own = response.resource().empty() ||
               KeyOfLockName(response.resource()) == KeyOfLockName(resource);
    }
    if constexpr (requires { response.request_id(); }) {
      is_own &= request_id.empty() || response.request_id().empty() ||
                response.request_id() == request_id;
    }
    return is_own;
  };
  return request;
}

}  // namespace holdfast::client
