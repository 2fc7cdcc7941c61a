#include "service/kubernetes/selector.h"

#include <gtest/gtest.h>

namespace holdfast::kubernetes {
namespace {

bool SelectsWebInProduction(std::string_view labels, std::string_view fields = "") {
  return Selector::Parse(labels, fields)
      .value()
      .Matches("default", "db", {{"app", "web"}, {"example.com/env", "prod"}, {"empty", ""}});
}

TEST(SelectorTest, SupportsEqualitySetsAndExistence) {
  for (const char* text :
       {"", "app", "!tier", "app=web", " app == web ", "app!=db", "tier!=db",
        "empty=", "app in (db, web)", "tier notin (a)", "app=web,example.com/env=prod"}) {
    EXPECT_TRUE(SelectsWebInProduction(text)) << text;
  }
  for (const char* text :
       {"tier", "!app", "app=db", "app!=web", "app in (db)", "app notin (web)", "app=web,tier"}) {
    EXPECT_FALSE(SelectsWebInProduction(text)) << text;
  }
}

TEST(SelectorTest, RefusesWhatItCannotParse) {
  for (const char* text :
       {"a===", "a,", ",", "a in b", "a in (b", "a near (b)", "!a=b", "a b", "a>1"}) {
    EXPECT_FALSE(Selector::Parse(text, "").ok()) << text;
  }
  EXPECT_FALSE(Selector::Parse("", "spec.holderIdentity=a").ok());
  EXPECT_FALSE(Selector::Parse("", "metadata.name").ok());
}

TEST(SelectorTest, FieldsSelectByNameAndNamespace) {
  EXPECT_TRUE(SelectsWebInProduction("", "metadata.name=db,metadata.namespace!=other"));
  EXPECT_FALSE(SelectsWebInProduction("", "metadata.name!=db"));
  EXPECT_EQ(Selector::Parse("", "metadata.name==db").value().RequiredName(), "db");
  EXPECT_EQ(Selector::Parse("", "metadata.name!=db").value().RequiredName(), "");
}

TEST(SelectorTest, NamesAreDnsSubdomains) {
  EXPECT_TRUE(IsObjectName("80807133.tutorial.example.io"));
  EXPECT_TRUE(IsObjectName(std::string(253, 'a')));
  for (const char* name : {"", "A", "a_b", "a/b", "a..b", ".a", "a.", "-a", "a-.b"}) {
    EXPECT_FALSE(IsObjectName(name)) << name;
  }
  EXPECT_FALSE(IsObjectName(std::string(254, 'a')));
}

}  // namespace
}  // namespace holdfast::kubernetes
