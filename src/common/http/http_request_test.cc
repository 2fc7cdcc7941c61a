// Tests the request parser, and the helpers for queries and content types.
#include "common/http/http_request.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace holdfast::http {
namespace {

using State = RequestReader::State;

const std::string kPut =
    "POST /x?y=z HTTP/1.1\r\nHost: h\r\nX-Amz-Target:  T \r\nContent-Length: 4\r\n\r\nbody";
const std::string kChunks =
    "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2;x=y\r\nde\r\n0\r\n\r\n";

// Feeds the text to the reader in pieces of the given size, as a socket might deliver it.
State Read(RequestReader& reader, const std::string& text, std::size_t piece) {
  std::string waiting;
  for (std::size_t at = 0; at < text.size() && reader.state() < State::kDone; at += piece) {
    waiting += text.substr(at, piece);
    std::size_t used = 1;
    while (used > 0 && !waiting.empty() && reader.state() < State::kDone) {
      used = reader.Read(waiting);
      waiting.erase(0, used);
    }
  }
  return reader.state();
}

TEST(RequestReader, ATrailerIsNoHeader) {
  RequestReader reader;
  const std::string text = kChunks.substr(0, kChunks.size() - 2) + "Authorization: late\r\n\r\n";
  ASSERT_EQ(Read(reader, text, 1), State::kDone);
  EXPECT_EQ(reader.Take().Field("authorization"), "");
}

TEST(RequestReader, PiecesOfAnySizeMakeTheSameRequest) {
  for (std::size_t piece = 1; piece <= kPut.size(); ++piece) {
    RequestReader reader;
    EXPECT_EQ(reader.state(), State::kEmpty);
    ASSERT_EQ(Read(reader, kPut, piece), State::kDone) << piece;
    const HttpRequest request = reader.Take();
    EXPECT_EQ(request.method, "POST");
    EXPECT_EQ(request.target, "/x?y=z");
    EXPECT_EQ(request.path(), "/x");
    EXPECT_EQ(request.Field("x-amz-target"), "T");
    EXPECT_EQ(request.Field("other"), "");
    EXPECT_EQ(request.body, "body");
    EXPECT_TRUE(request.keep_alive);
    EXPECT_EQ(reader.state(), State::kEmpty);
    ASSERT_EQ(Read(reader, kChunks, piece), State::kDone) << piece;
    EXPECT_EQ(reader.Take().body, "abcde");
  }
}

TEST(RequestReader, NothingOfASpareRequestShowsInTheNextOne) {
  RequestReader reader;
  HttpRequest request;
  for (const std::string& text : {kPut, kPut, kChunks, std::string("GET /g HTTP/1.0\r\n\r\n"), kPut,
                                  kChunks, kChunks, kPut}) {
    RequestReader fresh;
    ASSERT_EQ(Read(fresh, text, text.size()), State::kDone);
    const HttpRequest expected = fresh.Take();
    EXPECT_EQ(reader.target(), "");
    ASSERT_EQ(Read(reader, text, 7), State::kDone);
    request = reader.Take(std::move(request));
    EXPECT_EQ(request.method, expected.method);
    EXPECT_EQ(request.target, expected.target);
    EXPECT_EQ(request.fields, expected.fields);
    EXPECT_EQ(request.body, expected.body);
    EXPECT_EQ(request.keep_alive, expected.keep_alive);
  }
}

TEST(RequestReader, LeavesTheBytesOfTheNextRequest) {
  RequestReader reader;
  EXPECT_EQ(reader.Read(kPut + "GET"), kPut.size());
  EXPECT_EQ(reader.state(), State::kDone);
}

TEST(RequestReader, ReportsThatTheClientWantsNoKeepAlive) {
  for (const char* head :
       {"GET / HTTP/1.1\r\nConnection: close\r\n\r\n", "GET / HTTP/1.0\r\n\r\n"}) {
    RequestReader reader;
    reader.Read(head);
    ASSERT_EQ(reader.state(), State::kDone);
    EXPECT_FALSE(reader.Take().keep_alive);
  }
}

TEST(RequestReader, ReportsExpectContinueOnce) {
  RequestReader reader;
  reader.Read("PUT / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
  EXPECT_EQ(reader.state(), State::kInBody);
  EXPECT_TRUE(reader.TakeExpectContinue());
  EXPECT_FALSE(reader.TakeExpectContinue());
  reader.Read("ab");
  EXPECT_EQ(reader.state(), State::kDone);
}

TEST(RequestReader, RejectsMalformedAndOversizedRequests) {
  const std::string length = std::to_string(RequestReader::kBodyMax + 1);
  const std::vector<std::pair<std::string, State>> cases = {
      {"hello\r\n\r\n", State::kMalformed},
      {"GET / HTTP/1.1\r\nno colon\r\n\r\n", State::kMalformed},
      {"GET / HTTP/1.1\r\nContent-Length: x\r\n\r\n", State::kMalformed},
      {"GET / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", State::kMalformed},
      {"GET / HTTP/1.1\r\nX: " + std::string(RequestReader::kHeadMax, 'x'), State::kHeadTooLarge},
      {"GET /" + std::string(RequestReader::kHeadMax, 'x'), State::kHeadTooLarge},
      {"POST / HTTP/1.1\r\nContent-Length: " + length + "\r\n\r\n", State::kBodyTooLarge},
      {"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1000001\r\n", State::kBodyTooLarge},
  };
  for (const auto& [text, state] : cases) {
    RequestReader reader;
    EXPECT_EQ(Read(reader, text, text.size()), state) << text.substr(0, 60);
  }
}

TEST(RequestReader, LimitsAHeadThatArrivesFieldByField) {
  RequestReader reader(/*max_head_bytes=*/100);
  reader.Read("GET / HTTP/1.1\r\n");
  // A field is complete when the first byte of the next line has arrived.
  const std::string field = "X: " + std::string(36, 'x') + "\r\n";
  for (const State expected : {State::kInHead, State::kInHead, State::kHeadTooLarge}) {
    reader.Read(field + "X");
    ASSERT_EQ(reader.state(), expected);
  }
}

TEST(QueryToJson, ReturnsAnObjectOfStrings) {
  using nlohmann::json;
  EXPECT_EQ(*QueryToJson("/p"), "{}");
  EXPECT_EQ(*QueryToJson("/p?"), "{}");
  EXPECT_EQ(
      json::parse(*QueryToJson("/p?resource=a%2Fb&prefix=x+y%2B&sum=1=1&empty=&none")),
      json({{"resource", "a/b"}, {"prefix", "x y+"}, {"sum", "1=1"}, {"empty", ""}, {"none", ""}}));
  EXPECT_EQ(json::parse(*QueryToJson("/p?a=%22%5c%00%0A")),
            json({{"a", std::string("\"\\\0\n", 4)}}));
}

TEST(QueryToJson, RejectsBadQueries) {
  for (const char* target : {"/p?a=%", "/p?a=%2", "/p?a=%zz", "/p?a=%-1", "/p?%g0=a"}) {
    EXPECT_EQ(QueryToJson(target).error().field, "query") << target;
  }
  EXPECT_EQ(QueryToJson("/p?a=1&a=2").error().field, "a");
  EXPECT_EQ(QueryToJson("/p?a=1&%61=2").error().field, "a");
  EXPECT_EQ(QueryToJson("/p?a=%ff").error().limit, "UTF-8");
}

TEST(IsJson, IgnoresCaseAndParameters) {
  for (const char* type : {"application/json", "Application/JSON",
                           "application/json; charset=utf-8", "application/json ;x"}) {
    EXPECT_TRUE(IsJson(type)) << type;
  }
  for (const char* type : {"", "text/plain", "application/jsonp", "application/jso", "json",
                           "application/x-www-form-urlencoded"}) {
    EXPECT_FALSE(IsJson(type)) << type;
  }
}

}  // namespace
}  // namespace holdfast::http
