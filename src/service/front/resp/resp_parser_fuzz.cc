// Fuzz target: whatever bytes a client sends, the parser ends, and what it gives lies within them.
#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <vector>

#include "service/api/resp_call.h"
#include "service/front/resp/resp_parser.h"

namespace {

namespace api = holdfast::api;

void ReadAsEveryCall(const std::vector<std::string_view>& arguments) {
  for (const api::RespCall* call :
       {&api::kAcquireCall, &api::kReleaseCall, &api::kRenewCall, &api::kCancelCall,
        &api::kDescribeCall, &api::kListCall, &api::kCheckCall, &api::kBreakCall,
        &api::kAcquireSharedCall, &api::kBreakHolderCall, &api::kHoldersCall, &api::kCampaignCall,
        &api::kProclaimCall, &api::kResignCall, &api::kLeaderCall, &api::kOpenSessionCall,
        &api::kKeepAliveCall, &api::kCloseSessionCall, &api::kDescribeSessionCall}) {
    api::ArgumentReader reader(arguments);
    const auto read = call->read(reader, "fuzz");
    if (!read.ok() && read.error().field.empty()) {
      std::abort();  // a refusal names the field
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using holdfast::resp::RespParser;
  std::string_view input(reinterpret_cast<const char*>(data), size);
  RespParser parser;
  while (parser.Parse(input) == RespParser::Result::kCommand) {
    if (parser.consumed() == 0 || parser.consumed() > input.size()) {
      std::abort();
    }
    for (const std::string_view argument : parser.arguments()) {
      if (argument.data() < input.data() ||
          argument.data() + argument.size() > input.data() + parser.consumed()) {
        std::abort();
      }
    }
    if (!parser.arguments().empty()) {
      ReadAsEveryCall({parser.arguments().begin() + 1, parser.arguments().end()});
    }
    input.remove_prefix(parser.consumed());
  }
  return 0;
}
