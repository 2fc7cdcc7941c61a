// Tests when changed rules files replace the rules in use.
#include "agent/envoy/rules_reloader.h"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::envoy {
namespace {

class RulesReloaderTest : public testing::Test {
 protected:
  static std::vector<RulesText> Files(const std::string& text) { return {{"r.yaml", text}}; }

  // Returns "-" if nothing was loaded, "ok", or the error's message.
  std::string Poll(RulesReloader::Contents contents) {
    const std::optional<Status> outcome = reloader_.Poll(std::move(contents));
    return !outcome ? "-" : outcome->ok() ? "ok" : outcome->error().message;
  }
  std::string Domain() const { return reloader_.rules()->domains.begin()->first; }

  RulesReloader reloader_{{{.has_region = false},
                           Files("domain: a"),
                           std::make_shared<const Rules>(*ParseRules(Files("domain: a")))}};
};

TEST_F(RulesReloaderTest, WaitsUntilTheContentsHaveSettled) {
  for (const char* text :
       {"domain: a", "domain: a", "", "domain: b", "domain: a", "domain: b", "domain: bc"}) {
    EXPECT_EQ(Poll(Files(text)), "-") << text;
  }
  EXPECT_EQ(Domain(), "a");
  EXPECT_EQ(Poll(Files("domain: bc")), "ok");
  EXPECT_EQ(Poll(Files("domain: bc")), "-");
  EXPECT_EQ(Domain(), "bc");
  EXPECT_EQ(reloader_.counts().succeeded, 1U);
}

TEST_F(RulesReloaderTest, ReportsBadContentsOnceAndKeepsTheRules) {
  const Error missing = InvalidArgument("rules", "", "cannot read r.yaml");
  for (const auto& [contents, message] :
       std::vector<std::pair<RulesReloader::Contents, std::string>>{
           {Files(""), "r.yaml is empty"},
           {missing, missing.message},
           {Files("domain: b\ndescriptors: [{key: k, pool: p}]"),
            "r.yaml:2: the rule is leased, so --rules needs --region"}}) {
    EXPECT_EQ(Poll(contents), "-");
    EXPECT_EQ(Poll(contents), message);
    EXPECT_EQ(Poll(contents), "-");
    EXPECT_EQ(Poll(contents), "-");
  }
  EXPECT_EQ(Domain(), "a");
  EXPECT_EQ(reloader_.counts().failed, 3U);
  EXPECT_TRUE(reloader_.counts().last_failed);
  EXPECT_EQ(Poll(Files("domain: a")), "-");
  EXPECT_EQ(Poll(Files("domain: a")), "ok") << "restoring the file clears the failure";
  EXPECT_FALSE(reloader_.counts().last_failed);
}

TEST_F(RulesReloaderTest, LoadsAtOnceOnRequest) {
  EXPECT_EQ(Poll(Files("domain: b")), "-");
  EXPECT_TRUE(reloader_.Load(Files("domain: b")).ok());
  EXPECT_EQ(Domain(), "b");
  EXPECT_EQ(Poll(Files("domain: b")), "-");
}

}  // namespace
}  // namespace holdfast::envoy
