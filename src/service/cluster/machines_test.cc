#include "service/cluster/machines.h"

#include <random>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

TEST(Machines, AreReadAsPeopleTypeThem) {
  const Result<Machines> parsed =
      ParseMachines(" A.Example., two=10.0.0.2:8000\r\n[fd00::3]:9000,fd00::4,my_host,", "nodes");
  ASSERT_TRUE(parsed.ok()) << parsed.error().message;
  EXPECT_EQ(*parsed, (Machines{{"a.example", "a.example", 7420},
                               {"two", "10.0.0.2", 8000},
                               {"fd00--3-9000", "[fd00::3]", 9000},
                               {"fd00--4", "[fd00::4]", 7420},
                               {"my-host", "my_host", 7420}}));
  EXPECT_EQ((*parsed)[1].PeerUrl(), "https://10.0.0.2:8013");
  EXPECT_EQ((*parsed)[2].BareHost(), "fd00::3");
}

TEST(Machines, NameTheEntryThatIsWrong) {
  for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
           {"", "lists 0 machines"},
           {"a,b,c,d,e,f,g,h,i,j", "lists 10 machines"},
           {"a,10.0.0.300", "\"10.0.0.300\" in nodes has neither"},
           {"[a]", "has neither"},
           {"a:0", "must have a port"},
           {"a:65530", "must have a port"},
           {"0.0.0.0", "is not an address"},
           {"..=a", "needs a name"},
           {"a,x=a:7433", "shares ports with a"},
           {"x=a,x=b", "repeats the name x"}}) {
    const Result<Machines> parsed = ParseMachines(text, "nodes");
    ASSERT_FALSE(parsed.ok()) << text;
    EXPECT_THAT(parsed.error().message, testing::HasSubstr(message));
  }
}

// The list is stored and sent as text, so every list that is accepted must survive that.
TEST(Machines, SurviveFormattingForRandomText) {
  const std::vector<std::string> pieces = {"a", "B", "1", "7420", ".", ":", "::", "[",
                                           "]", "=", ",", "-",    "_", " ", "\"", "10.0.0.1"};
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable
  int accepted = 0;
  for (int i = 0; i < 50'000; ++i) {
    std::string text;
    for (auto count = random() % 8; count > 0; --count) {
      text += pieces[random() % pieces.size()];
    }
    if (const Result<Machines> parsed = ParseMachines(text, "nodes"); parsed.ok()) {
      ++accepted;
      const Result<Machines> again = ParseMachines(FormatMachines(*parsed), "nodes");
      ASSERT_TRUE(again.ok() && *again == *parsed) << text;
      ASSERT_EQ(FormatMachines(*parsed).find('"'), std::string::npos) << text;
    }
  }
  EXPECT_GT(accepted, 1000);
}

}  // namespace
}  // namespace holdfast::cluster
