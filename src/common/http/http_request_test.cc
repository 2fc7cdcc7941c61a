#include "common/http/http_request.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::httpd {
namespace {

using State = RequestReader::State;

const std::string kPut =
    "POST /x?y=z HTTP/1.1\r\nHost: h\r\nX-Amz-Target:  T \r\nContent-Length: 4\r\n\r\nbody";
const std::string kChunks =
    "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2;x=y\r\nde\r\n0\r\n\r\n";

// Feeds the text in pieces of that size, as a socket could.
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

TEST(RequestReader, WhatComesBehindARequestIsLeft) {
  RequestReader reader;
  EXPECT_EQ(reader.Read(kPut + "GET"), kPut.size());
  EXPECT_EQ(reader.state(), State::kDone);
}

TEST(RequestReader, ConnectionsEndAsTheClientWants) {
  for (const char* head :
       {"GET / HTTP/1.1\r\nConnection: close\r\n\r\n", "GET / HTTP/1.0\r\n\r\n"}) {
    RequestReader reader;
    reader.Read(head);
    ASSERT_EQ(reader.state(), State::kDone);
    EXPECT_FALSE(reader.Take().keep_alive);
  }
}

TEST(RequestReader, AClientMayWaitForAWordBeforeItsBody) {
  RequestReader reader;
  reader.Read("PUT / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
  EXPECT_EQ(reader.state(), State::kInBody);
  EXPECT_TRUE(reader.TakeExpectation());
  EXPECT_FALSE(reader.TakeExpectation());
  reader.Read("ab");
  EXPECT_EQ(reader.state(), State::kDone);
}

TEST(RequestReader, RefusesWhatIsNotHttpOrTooLong) {
  const std::string length = std::to_string(RequestReader::kBodyMax + 1);
  const std::vector<std::pair<std::string, State>> cases = {
      {"hello\r\n\r\n", State::kBad},
      {"GET / HTTP/1.1\r\nno colon\r\n\r\n", State::kBad},
      {"GET / HTTP/1.1\r\nContent-Length: x\r\n\r\n", State::kBad},
      {"GET / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", State::kBad},
      {"GET / HTTP/1.1\r\nX: " + std::string(RequestReader::kHeadMax, 'x'), State::kBad},
      {"GET /" + std::string(RequestReader::kHeadMax, 'x'), State::kBad},
      {"POST / HTTP/1.1\r\nContent-Length: " + length + "\r\n\r\n", State::kBodyTooBig},
      {"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1000001\r\n", State::kBodyTooBig},
  };
  for (const auto& [text, state] : cases) {
    RequestReader reader;
    EXPECT_EQ(Read(reader, text, text.size()), state) << text.substr(0, 60);
  }
}

}  // namespace
}  // namespace holdfast::httpd
