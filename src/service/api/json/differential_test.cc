// Compares the generated JSON mapping with protobuf's on seeded inputs for every type. Set
// HOLDFAST_JSON_SEEDS for a longer run.
#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <google/protobuf/message.h>
#include <gtest/gtest.h>

#include "service/api/json/oracle.h"

namespace holdfast::api {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using Words = std::vector<std::string>;

Words Split(std::string_view text) {
  Words words;
  for (std::size_t end = 0; end != std::string_view::npos; text.remove_prefix(end + 1)) {
    end = text.find('|');
    words.emplace_back(text.substr(0, end));
  }
  return words;
}

// Each of these is tried as a number and within a string.
const Words kNumbers = Split(
    "0|1|2|7|-1|-0|-0.0|5.0|1.5|1e3|1E+2|10e-1|1e-7|1e-999|1e15|1e22|1e308|1e999|0.1|-2.5|"
    "2147483647|2147483648|-2147483648|-2147483649|4294967295|4294967296|4294967295.0|"
    "4294967296.0|9007199254740993|9007199254740993.0|9223372036854775807|9223372036854775808|"
    "9223372036854775808.0|-9223372036854775808|-9223372036854775808.0|-9223372036854775809|"
    "18446744073709551615|18446744073709551616|1.8446744073709550e19|-18446744073709551616|"
    "123456789012345678901234567890|0.1234567890123456789012345|01|+1|+-1|--1|0x10|1.|.5|NaN");
const Words kStrings = Split(
    R"(|a|a/b c|true|TRUE|False|t|F|yes|No|y|n|on|null| 1|1 |\t1|1\n|+|-|Infinity|é|\u00e9|\u0000|)"
    R"(1\u0000|\ud83d\ude00|\ud83d|\ude00|\ud83dx|\uffff|\"\\\/\b\f\n\r\t|\x|(a)|a)b|)"
    R"(1s|0s|-0s|1.5s|-1.5s|-0.5s|.5s|1.s|s|-s|1|1S|1ms|+1s|-+1s|--1s| 1s|1 s|1 .5s|1. 5s|1.5 s|)"
    R"(1.-5s|1.-0s|1.+5s|1.0 s|1.2.3s|1e3s|0.000000001s|0.0000000001s|1.0000000000000s|)"
    R"(1.999999999s|1.1000000000s|1.1000000001s|1.99999999999s|315576000000s|315576000001s|)"
    R"(-315576000000.9s|-315576000001s|18446744073709551615s|18446744073709551616s)");
const Words kNames = Split("nope|Namespace|request_Id|a.b|a)b|seconds|nanos|key|value|| a|(a)|é");
const Words kFragments =
    Split("{|}|[|]|,|:|\"|\\|'| |\n|\f|0|-|.|e|null|//|\xff|\xc0\x80|\xed\xa0\x80|\xef\xbb\xbf");

int SeedCount() {
  const char* seeds = std::getenv("HOLDFAST_JSON_SEEDS");  // NOLINT(concurrency-mt-unsafe)
  return seeds == nullptr ? 100 : std::stoi(seeds);
}

class Chooser {
 public:
  explicit Chooser(int seed) : random_(static_cast<std::uint64_t>(seed)) {}

  std::uint64_t Bits() { return random_(); }
  std::size_t Below(std::size_t count) { return random_() % count; }
  int Index(int count) { return static_cast<int>(Below(static_cast<std::size_t>(count))); }
  bool OneIn(std::size_t count) { return Below(count) == 0; }
  const std::string& From(const Words& words) { return words[Below(words.size())]; }
  // Small and large values are equally likely.
  std::uint64_t Number() {
    const std::size_t shift = Below(64);
    return Bits() >> shift;
  }

 private:
  std::mt19937_64 random_;
};

// Writes JSON for a type. One choice in `odd_rate` disregards the type.
class TextGenerator {
 public:
  TextGenerator(Chooser& chooser, std::size_t odd_rate) : choose_(chooser), odd_rate_(odd_rate) {}

  std::string Object(const Descriptor& type) {
    return Join("{}", [&] {
      if (type.field_count() == 0 || choose_.OneIn(odd_rate_ * 4)) {
        return OddMember();
      }
      const FieldDescriptor& field = *type.field(choose_.Index(type.field_count()));
      const std::string name(choose_.OneIn(2) ? field.name() : field.json_name());
      return fmt::format("\"{}\":{}", name, Member(field));
    });
  }

 private:
  template <typename Next>
  std::string Join(std::string_view brackets, Next next) {
    std::string text(1, brackets[0]);
    for (std::size_t left = depth_++ < 6 ? choose_.Below(5) : 0; left > 0; --left) {
      text += next() + (left > 1 ? "," : "");
    }
    --depth_;
    return text + brackets[1];
  }

  std::string Member(const FieldDescriptor& field) {
    if (field.is_map() && !choose_.OneIn(odd_rate_)) {
      return Join("{}", [&] {
        const std::string& key = choose_.From(kNames);
        return fmt::format("\"{}\":{}", key, Value(*field.message_type()->map_value()));
      });
    }
    if (field.is_repeated() != choose_.OneIn(odd_rate_)) {
      return Join("[]", [&] { return choose_.OneIn(odd_rate_) ? Member(field) : Value(field); });
    }
    return Value(field);
  }

  std::string Value(const FieldDescriptor& field) {
    if (choose_.OneIn(odd_rate_)) {
      return OddValue();
    }
    if (const Descriptor* type = field.message_type()) {
      const bool as_text = type->name() == "Duration" && !choose_.OneIn(4);
      return as_text ? fmt::format("\"{}s\"", choose_.Index(100'000) / 64.0) : Object(*type);
    }
    if (const auto* type = field.enum_type()) {
      const auto& value = *type->value(choose_.Index(type->value_count()));
      return choose_.From({'"' + std::string(value.name()) + '"', std::to_string(value.number())});
    }
    if (field.type() == FieldDescriptor::TYPE_BOOL) {
      return choose_.From({"true", "false", "\"true\""});
    }
    const std::string digits = std::to_string(choose_.Number() >> 32U);
    const bool quoted = field.type() == FieldDescriptor::TYPE_STRING || choose_.OneIn(2);
    return quoted ? '"' + digits + '"' : digits;
  }

  std::string OddMember() {
    const std::string& name = choose_.From(kNames);
    return fmt::format("\"{}\":{}", name, OddValue());
  }

  std::string OddValue() {
    switch (choose_.Below(10)) {
      case 0:
        return Join("{}", [this] { return OddMember(); });
      case 1:
        return Join("[]", [this] { return OddValue(); });
      case 2:
      case 3:
        return choose_.From({"null", "null", "true", "false", "\"fenced\"", "\"TAKE\""});
      case 4:
      case 5:
        return choose_.From(kNumbers);
      default:
        return '"' + choose_.From(choose_.OneIn(3) ? kNumbers : kStrings) + '"';
    }
  }

  Chooser& choose_;
  const std::size_t odd_rate_;
  int depth_ = 0;
};

void Mutate(Chooser& choose, std::string& text) {
  const std::size_t at = choose.Below(text.size() + 1);
  const std::size_t length = choose.Below(3);
  text.replace(at, length, choose.OneIn(8) ? std::string(1, '\0') : choose.From(kFragments));
}

std::string RandomString(Chooser& choose) {
  static const Words pieces = Split(
      "a|lock/1|<|>|&|'|\"|\\|/|\b|\f|\n|\r|\t|\x01|\x1f|\x7f|é|\u0080|\u00ad|\u2028|\ufeff|"
      "\U0001f600|\U0001d173|\U000e0001");
  std::string text;
  for (std::size_t left = choose.Below(4); left > 0; --left) {
    text += choose.From(pieces);
  }
  return text;
}

double RandomDouble(Chooser& choose) {
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  const std::vector<double> values = {std::bit_cast<double>(choose.Bits()),
                                      static_cast<double>(choose.Number()),
                                      static_cast<double>(choose.Number()) / 1e6,
                                      0.0,
                                      -0.0,
                                      kInfinity,
                                      -kInfinity,
                                      std::numeric_limits<double>::quiet_NaN()};
  return values[choose.Below(choose.OneIn(2) ? 3 : values.size())];
}

// Fills a duration or a timestamp with a value within its range.
void FillTime(Chooser& choose, Message& time) {
  const Descriptor& type = *time.GetDescriptor();
  const int sign = choose.OneIn(4) ? -1 : 1;
  const std::uint64_t limit = sign < 0 ? 62'135'596'801 : 253'402'300'800;
  const int unit = std::vector{1, 1000, 1'000'000, 1'000'000'000}[choose.Below(4)];
  const int nanos = choose.Index(1'000'000'000 / unit) * unit;
  time.GetReflection()->SetInt64(&time, type.field(0),
                                 sign * static_cast<std::int64_t>(choose.Number() % limit));
  time.GetReflection()->SetInt32(&time, type.field(1),
                                 type.name() == "Duration" ? sign * nanos : nanos);
}

void Fill(Chooser& choose, Message& message);

void AddValue(Chooser& choose, Message& message, const FieldDescriptor& field) {
  using google::protobuf::Reflection;
  const Reflection& reflection = *message.GetReflection();
  const auto store = [&](auto set, auto add, auto value) {
    (reflection.*(field.is_repeated() ? add : set))(&message, &field, value);
  };
  const std::uint64_t number = choose.OneIn(4) ? 0 : choose.Number();
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return Fill(choose, field.is_repeated() ? *reflection.AddMessage(&message, &field)
                                              : *reflection.MutableMessage(&message, &field));
    case FieldDescriptor::CPPTYPE_STRING:
      return field.is_repeated() ? reflection.AddString(&message, &field, RandomString(choose))
                                 : reflection.SetString(&message, &field, RandomString(choose));
    case FieldDescriptor::CPPTYPE_ENUM:
      return store(&Reflection::SetEnumValue, &Reflection::AddEnumValue,
                   choose.Index(field.enum_type()->value_count() + 2) - 1);
    case FieldDescriptor::CPPTYPE_BOOL:
      return store(&Reflection::SetBool, &Reflection::AddBool, number % 2 == 1);
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return store(&Reflection::SetDouble, &Reflection::AddDouble, RandomDouble(choose));
    case FieldDescriptor::CPPTYPE_INT32:
      return store(&Reflection::SetInt32, &Reflection::AddInt32, static_cast<std::int32_t>(number));
    case FieldDescriptor::CPPTYPE_UINT32:
      return store(&Reflection::SetUInt32, &Reflection::AddUInt32,
                   static_cast<std::uint32_t>(number));
    case FieldDescriptor::CPPTYPE_INT64:
      return store(&Reflection::SetInt64, &Reflection::AddInt64,
                   static_cast<std::int64_t>(choose.OneIn(2) ? number : ~number));
    case FieldDescriptor::CPPTYPE_UINT64:
      return store(&Reflection::SetUInt64, &Reflection::AddUInt64, number);
    case FieldDescriptor::CPPTYPE_FLOAT:
      FAIL() << "the mapping has no float";
  }
}

void Fill(Chooser& choose, Message& message) {
  const Descriptor& type = *message.GetDescriptor();
  if (type.file()->package() == "google.protobuf") {
    return FillTime(choose, message);
  }
  for (int index = 0; index < type.field_count(); ++index) {
    for (std::size_t left = choose.Below(3); left > 0; --left) {
      AddValue(choose, message, *type.field(index));
    }
  }
}

const MessageSchema& RequestSchema(std::string_view name) {
  const auto schemas = RequestSchemas();
  return **std::ranges::find(schemas, "holdfast.v1." + std::string(name),
                             &MessageSchema::full_name);
}

void AppendUtf8(std::uint32_t point, std::string& text) {
  const unsigned following = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  text += static_cast<char>((following == 0 ? 0 : 0xff80U >> following) | point >> (6 * following));
  for (unsigned left = following; left > 0; --left) {
    text += static_cast<char>(0x80U | (point >> (6 * (left - 1)) & 0x3fU));
  }
}

TEST(JsonDifferential, ReadsGeneratedAndMutatedTextsLikeProtobuf) {
  int total = 0;
  int accepted = 0;
  int excepted = 0;
  for (const MessageSchema* schema : RequestSchemas()) {
    const Descriptor& type = *NewMessage(schema->full_name)->GetDescriptor();
    for (int seed = 0; seed < SeedCount(); ++seed) {
      Chooser choose(total++);
      std::string text = TextGenerator(choose, std::size_t{2} << choose.Below(5)).Object(type);
      while (choose.OneIn(8)) {
        Mutate(choose, text);
      }
      const ReadComparison result = CompareReading(*schema, text);
      ASSERT_EQ(result.difference, "");
      accepted += result.accepted ? 1 : 0;
      excepted += result.exception.empty() ? 0 : 1;
    }
  }
  EXPECT_GT(accepted, total / 4);
  EXPECT_LT(accepted, total * 3 / 4);
  EXPECT_LT(excepted, total / 20);
}

TEST(JsonDifferential, ReadsEveryOddValueIntoEveryKindOfFieldLikeProtobuf) {
  Words values = kNumbers;
  for (const Words* words : {&kNumbers, &kStrings}) {
    for (const std::string& word : *words) {
      values.push_back('"' + word + '"');
    }
  }
  const std::vector<std::pair<std::string, std::string>> places = {
      {"AcquireRequest", R"({"ttl":@})"},
      {"AcquireRequest", R"({"ttl":{"seconds":@}})"},
      {"AcquireRequest", R"({"ttl":{"nanos":@}})"},
      {"AcquireRequest", R"({"metadata":{"a":@}})"},
      {"AcquireRequest", R"({"metadata":@})"},
      {"AcquireRequest", R"({"client":@})"},
      {"ListRequest", R"({"page_size":@})"},
      {"WatchRequest", R"({"after_index":@})"},
      {"WatchRequest", R"({"exact":@})"},
      {"SteerRegionsRequest", R"({"verb":@})"},
      {"SteerRegionsRequest", R"({"without":["a",@]})"},
      {"SetCentralPoolRequest", R"({"spec":{"window_offset_seconds":@}})"},
      {"TakeRequest", R"({"prices":[{},{"cost":@}]})"},
      {"TakeRequest", "@"}};
  for (const auto& [type, pattern] : places) {
    for (const std::string& value : values) {
      const std::string text = std::string(pattern).replace(pattern.find('@'), 1, value);
      const ReadComparison result = CompareReading(RequestSchema(type), text);
      EXPECT_EQ(result.difference + result.exception, "") << text;
    }
  }
}

#if GOOGLE_PROTOBUF_VERSION < 4022000  // See kOracleIsExact.
TEST(JsonDifferential, DiffersOnlyInTheStatedExceptions) {
  const auto exception = [](std::string_view type, const std::string& text) {
    const ReadComparison result = CompareReading(RequestSchema(type), text);
    return result.difference + result.exception;
  };
  const auto nested = [](std::size_t depth) {
    return R"({"prices":)" + std::string(depth, '[') + "{}" + std::string(depth, ']') + "}";
  };
  EXPECT_EQ(exception("TakeRequest", nested(240)), "");
  EXPECT_EQ(exception("TakeRequest", nested(260)), "deep nesting");
  EXPECT_EQ(exception("TakeRequest", R"({"prices":[{"":{}}]})"), "empty name");
  EXPECT_EQ(exception("AcquireRequest", R"({"metadata":{"a":{"key":"12345678"}}})"),
            "entry within a map");
  EXPECT_EQ(exception("TakeRequest", std::string("{}\0", 3)),
            "zero byte or second byte order mark");
  EXPECT_EQ(exception("TakeRequest", R"({"(a)b":1})"), "misleading text");
}
#endif

TEST(JsonDifferential, PrintsRandomResponsesLikeProtobuf) {
  int total = 0;
  for (const ResponsePrinter& printer : ResponsePrinters()) {
    ASSERT_EQ(ComparePrinting(printer, *NewMessage(printer.full_name)), "");
    for (int seed = 0; seed < SeedCount() / 5; ++seed) {
      Chooser choose(total++);
      const auto response = NewMessage(printer.full_name);
      Fill(choose, *response);
      ASSERT_EQ(ComparePrinting(printer, *response), "");
    }
  }
}

TEST(JsonDifferential, EscapesCharactersLikeProtobuf) {
  std::string text;
  for (const auto& [first, last] :
       {std::pair(0x0U, 0xd7ffU), {0xe000, 0x100ff}, {0x1d000, 0x1dfff}, {0xe0000, 0xe00ff}}) {
    for (std::uint32_t point = first; point <= last; ++point) {
      AppendUtf8(point, text);
    }
  }
  const ResponsePrinter& printer = *std::ranges::find(
      ResponsePrinters(), "holdfast.v1.ListResponse", &ResponsePrinter::full_name);
  const auto response = NewMessage(printer.full_name);
  response->GetReflection()->SetString(
      response.get(), response->GetDescriptor()->FindFieldByName("next_page_token"), text);
  EXPECT_TRUE(ComparePrinting(printer, *response).empty());
}

}  // namespace
}  // namespace holdfast::api
