// Feeds arbitrary bytes to the parsers of bodies, keys, queries and events. An accepted request
// must survive a round trip through JSON unchanged, because its fingerprint decides whether a retry
// is the same request.
#include <cstddef>
#include <cstdint>

#include "common/base/check.h"
#include "common/base/utf8.h"
#include "orders/api/input.h"
#include "orders/core/event.h"

namespace holdfast::orders {
namespace {

template <typename T>
void CheckRead(const Result<T>& read) {
  if (!read.ok()) {
    HF_CHECK(!read.error().field.empty() && IsUtf8(read.error().field), "an error names its field");
  } else if constexpr (std::is_same_v<T, Request> || std::is_same_v<T, Event>) {
    const Result<T> again = FromJson<T>(ToJson(*read));
    HF_CHECK(again.ok(), "what is stored can be read");
    HF_CHECK((std::is_same_v<T, Event>) || ToJson(*again) == ToJson(*read), "and is the same");
  }
}

void Feed(const std::string& text) {
  for (const Kind kind :
       {Kind::kReserve, Kind::kConfirm, Kind::kChange, Kind::kReturn, Kind::kRefund}) {
    CheckRead(ParseRequest(kind, "", text));
  }
  CheckRead(ParseRequest(Kind::kChange, "", R"({"metadata":)" + text + '}'));
  CheckRead(ParseRequest(Kind::kCancel, "", R"({"charges":[{"type":"discount",)" + text + "}]}"));
  CheckRead(ParseTime("since", text));
  CheckRead(ParseRequest(Kind::kReceive, "rope", R"({"quantity":)" + text + '}'));
  CheckRead(ParseRequest(
      Kind::kBuy, "",
      R"({"customer":"c","currency":"EUR","lines":[{"item":"a","quantity":9,"unit_price":)" + text +
          "}]}"));
  CheckRead(FromJson<Event>(text));
  CheckRead(ParseKey("key", text));
  CheckRead(ParseQuery("/?" + text, "a b"));
  HF_CHECK(IsUtf8(ParseTraceparent(text)) && json::ParseJson(Quoted(text)).ok(), "text stays text");
}

}  // namespace
}  // namespace holdfast::orders

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  holdfast::orders::Feed({reinterpret_cast<const char*>(data), size});
  return 0;
}
