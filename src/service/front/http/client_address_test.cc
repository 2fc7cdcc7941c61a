// Tests which address counts as the client's, and that a client cannot choose it.
#include "service/front/http/client_address.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::http {
namespace {

// Returns the key for these X-Forwarded-For lines, or "error in" and the field.
std::string AddressKeyOf(const std::vector<std::string>& lines, std::size_t proxies = 1,
                         const std::string& peer = "127.0.0.1") {
  HttpRequest request;
  request.peer_address = peer;
  for (const std::string& line : lines) {
    request.fields.emplace_back("x-forwarded-for", line);
  }
  const Result<std::string> key = ClientAddressKey(request, proxies);
  return key.ok() ? *key : "error in " + key.error().field;
}

TEST(ClientAddress, IgnoresWhatTheClientPutsBeforeTheEntryOfTheProxy) {
  EXPECT_EQ(AddressKeyOf({"192.0.2.1"}), "192.0.2.1");
  EXPECT_EQ(AddressKeyOf({"forged, 198.51.100.7 ,192.0.2.1"}), "192.0.2.1");
  EXPECT_EQ(AddressKeyOf({"198.51.100.7", "192.0.2.1"}), "192.0.2.1");
  EXPECT_EQ(AddressKeyOf({",,, 192.0.2.1"}), "192.0.2.1");
}

TEST(ClientAddress, CountsTrustedProxiesFromTheEnd) {
  EXPECT_EQ(AddressKeyOf({"198.51.100.7, 192.0.2.1", "203.0.113.9"}, 2), "192.0.2.1");
  EXPECT_EQ(AddressKeyOf({"192.0.2.1"}, 2), "error in key");
  EXPECT_EQ(AddressKeyOf({}, 2), "error in key");
}

TEST(ClientAddress, IsThePeerWithoutAProxy) {
  EXPECT_EQ(AddressKeyOf({}), "127.0.0.1");
  EXPECT_EQ(AddressKeyOf({"192.0.2.1"}, 0), "127.0.0.1");
  EXPECT_EQ(AddressKeyOf({}, 1, ""), "error in key");
}

TEST(ClientAddress, GivesOneSubscriberOneKey) {
  for (const char* text : {"2001:db8:0:1::1", "2001:DB8:0000:1:ffff:ffff:ffff:ffff",
                           "[2001:db8:0:1::2]:443", "2001:db8:0:1::3%eth0"}) {
    EXPECT_EQ(AddressKeyOf({text}), "2001:db8:0:1::/64") << text;
  }
  EXPECT_EQ(AddressKeyOf({"2001:db8:0:2::1"}), "2001:db8:0:2::/64");
  for (const char* text : {"192.0.2.1:50123", "::ffff:192.0.2.1", "::ffff:c000:201"}) {
    EXPECT_EQ(AddressKeyOf({text}), "192.0.2.1") << text;
  }
}

TEST(ClientAddress, RejectsAnEntryThatIsNoAddress) {
  for (const char* text : {"", "unknown", "192.0.2.1,", "192.0.2", "[", "unix:", "::g"}) {
    EXPECT_EQ(AddressKeyOf({text}), "error in key") << text;
  }
}

}  // namespace
}  // namespace holdfast::http
