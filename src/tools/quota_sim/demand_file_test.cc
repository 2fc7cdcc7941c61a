// Tests the accepted variants of demand files, and the error messages for bad ones.
#include "tools/quota_sim/demand_file.h"

#include <gtest/gtest.h>

namespace holdfast::quota_sim {
namespace {

// Formats each row as "second region[:key] requests", with requests in thousandths.
std::string Rows(std::string_view text, const DemandNeeds& needs = {}) {
  const auto demand = ParseDemand(text, needs);
  if (!demand.ok()) {
    return demand.error().message;
  }
  std::string rows;
  for (const Demand::Row& row : demand->rows) {
    rows += demand->ShowSecond(row.second) + " " + demand->regions[row.region] +
            (needs.key ? ":" + demand->keys[row.key] : "") + " " + std::to_string(row.requests) +
            "\n";
  }
  return rows;
}

TEST(DemandFile, AcceptsCommonCsvVariants) {
  const std::string expected = "0 eu 100000\n0 us 5000\n2 eu 1500\n";
  for (const char* text : {
           "0,eu,100\n0,us,5\n2,eu,1.5\n",
           "second,region,requests\n0,eu,100\n0,us,5\n2,eu,1.5",
           "\xef\xbb\xbfsecond;region;requests\r\n0;eu;100\r\n0;us;5\r\n2;eu;1,5\r\n",
           "0\teu\t100\n0\tus\t5\n2\teu\t1,5\n",
           "\"Second\",\"Region\",\"Requests\"\n\"0\",\"eu\",\"100\"\n0,\"us\",5\n2,eu,\"1,5\"\n",
           "# load of a night\n\n 0 , eu , 100 \n0,us,5\n\n2,eu,1.5\n",
           "2,eu,1.5\n0,us,5\n0,eu,60\n0,eu,40\n",
           "sep=;\n0;eu;100\n0;us;5\n2;eu;1,5\n",
           "host,requests,region,time\nh1,100,eu,0\nh1,5,us,0.9\nh2,1.5,eu,2\n",
           "0,eu,1e2\r0,us,5\r2,eu,1.5\r",
           ",,\nsecond,region,requests\n0,eu,100\n,,\n0,us,5\n2,eu,1.5\n , ,\"\"\n",
           "Load,,\n,,\nregion,second,requests\neu,0,100\nus,0,5\neu,2,1.5\n",
           ",0,eu,100\n,0,us,5\n,2,eu,1.5\n",
           "0;;eu;100;\n0;;us;5;\n2;;eu;1,5\n",
           "when,,where,how many\n0,,eu,100\n0,,us,5\n2,,eu,1.5\n",
           "#1,eu,7\n#######\n#TOTAL,,106.5\n0,eu,100\n0,us,5\n2,eu,1.5\n",
           "second,user,region,requests\n0,a,eu,60\n0,b,eu,40\n0,a,us,5\n2,a,eu,1.5\n",
       }) {
    EXPECT_EQ(Rows(text), expected) << text;
  }
}

TEST(DemandFile, UnderstandsThousandsSeparators) {
  EXPECT_EQ(Rows("0,a,\"1,234\"\n"), "0 a 1234000\n");
  EXPECT_EQ(Rows("0,a,\"1,234.5\"\n"), "0 a 1234500\n");
  EXPECT_EQ(Rows("0;a;1.234,5\n"), "0 a 1234500\n");
  EXPECT_EQ(Rows("0;a;1,234\n"), "0 a 1234\n");
  EXPECT_EQ(Rows("0;a;1.234.567\n"), "0 a 1234567000\n");
  EXPECT_EQ(Rows("0;a;0.234\n"), "0 a 234\n");
  EXPECT_EQ(Rows("0;a;1.234\n"),
            "line 1: requests \"1.234\" is ambiguous: write it without a thousands separator");
  EXPECT_EQ(Rows("0\ta\t1,234\n").substr(0, 37), "line 1: requests \"1,234\" is ambiguous");
}

TEST(DemandFile, AcceptsTimesOfDayAndDates) {
  EXPECT_EQ(Rows("12:01:01,a,1\n12:00:59,a,2\n"), "12:00:59 a 2000\n12:01:01 a 1000\n");
  EXPECT_EQ(Rows("23:59:59,a,1\n00:00:00,a,2\n23:59:59,b,3\n00:00:01,b,4\n"),
            "23:59:59 a 1000\n23:59:59 b 3000\n00:00:00 a 2000\n00:00:01 b 4000\n");
  EXPECT_EQ(Rows("2026-01-31T23:59:59Z,a,1\n2026-02-01 02:00:00.5+02:00,a,2\n"),
            "2026-01-31T23:59:59Z a 1000\n2026-02-01T00:00:00Z a 2000\n");
  EXPECT_EQ(Rows("1766387804123,a,1\n"), "1766387804 a 1000\n");
  EXPECT_EQ(Rows("2026-02-30T00:00:00Z,a,1\n"),
            "line 1: second \"2026-02-30T00:00:00Z\" is not a valid time");
}

TEST(DemandFile, AWrongLineIsNamedWithItsField) {
  for (const auto& [text, field, message] :
       std::vector<std::tuple<std::string, std::string, std::string>>{
           {"second,region,requests\n0,a,1\nx,a,1\n", "second",
            "line 3: second \"x\" is not a valid time"},
           {"0,a,1\n-1,a,1\n", "second", "line 2: second \"-1\" is not a valid time"},
           {"0,a,1\n12:00:00,a,1\n", "second",
            "line 2: second \"12:00:00\" uses a different format"},
           {"0,,1\n", "region", "line 1: region \"\" is empty"},
           {"0,a,l00\n", "requests", "line 1: requests \"l00\" is not a number"},
           {"0,a,\n", "requests", "line 1: requests \"\" is not a number"},
           {"0,a,-5\n", "requests", "line 1: requests \"-5\" is too low"},
           {"0,a,nan\n", "requests", "line 1: requests \"nan\" is not a number"},
           {"0,a,1e99\n", "requests", "line 1: requests \"1e99\" is too high"},
           {"0,a\n", "requests", "line 1: expected 3 fields, but found 2"},
           {"0,a,1,5\n", "requests",
            "line 1: expected 3 fields, but found 4; a number with a comma needs quotes, or "
            "semicolons between fields"},
           {"0 a 1\n", "region", "line 1: expected 3 fields, but found 1"},
           {"when,where\n0,a\n", "head",
            "line 1: the header has 2 columns and does not name all of second, region and "
            "requests"},
           {"0,a,1\n1000000,a,1\n", "second",
            "there are 1000000 seconds between the first row and the last"},
           {"", "file", "the file has no rows"},
           {"second,region,requests\n", "file", "the file has no rows"},
           {std::string("0\0,\0a\0", 6), "file",
            "the file is not UTF-8: save it as CSV in UTF-8"}}) {
    const auto demand = ParseDemand(text);
    ASSERT_FALSE(demand.ok()) << text;
    EXPECT_EQ(demand.error().message, message);
    EXPECT_EQ(demand.error().field, field) << text;
    EXPECT_FALSE(demand.error().limit.empty()) << text;
  }
}

TEST(DemandFile, ASpreadsheetErrorIsNotAComment) {
  for (const std::string cell : {"#N/A", "#DIV/0!", "#NAME?", "#REF!", "#NV", "########"}) {
    const std::string why =
        "second \"" + cell + "\" is a spreadsheet error: correct the cell, or delete the row";
    EXPECT_EQ(Rows("0,eu,1\n" + cell + ",eu,500\n"), "line 2: " + why);
    EXPECT_EQ(Rows(cell + ";eu;" + cell + "\n0;eu;1\n"), "line 1: " + why);
  }
}

TEST(DemandFile, AValueInAnEmptyColumnIsAnError) {
  EXPECT_EQ(Rows("0,,eu,1\n1,7,eu,1\n"),
            "line 2: there is a value in a column that is empty in the first row");
}

TEST(DemandFile, ReadsKeys) {
  const DemandNeeds per_key{.region = false, .key = true};
  EXPECT_EQ(Rows("0,user,1\n0,count,2\n0,user,3\n", per_key), "0 :user 4000\n0 :count 2000\n");
  EXPECT_EQ(Rows("0,eu,ann,1\n", per_key), "0 eu:ann 1000\n");
  EXPECT_EQ(Rows("ip,hits,time\n# a, b, c\n#general,2,7\n", per_key), "7 :#general 2000\n");
  EXPECT_EQ(Rows("0,ann,1\n1,,1\n", per_key), "line 2: key \"\" is empty");
  EXPECT_EQ(Rows("second,region,requests\n0,eu,1\n", per_key),
            "line 1: the header has 3 columns and does not name all of second, key and requests");
  EXPECT_EQ(Rows("5,2\n", {.region = false}), "5  2000\n");
  EXPECT_EQ(Rows("5,eu,2\n5,,1\n", {.region = false, .default_region = "eu"}), "5 eu 3000\n");
}

TEST(DemandFile, HasBounds) {
  std::string text;
  for (int i = 0; i <= 64; ++i) {
    text += "0,r" + std::to_string(i) + ",1\n";
  }
  EXPECT_EQ(Rows(text), "line 65: region \"r64\" exceeds the maximum number of regions");
  text.clear();
  for (std::size_t i = 0; i <= kDemandRowsMax; ++i) {
    text += "0,a,1\n";
  }
  EXPECT_EQ(Rows(text).substr(0, 50), "line 1000001: there are more than 1000000 rows; ag");
}

TEST(DemandFile, AColumnOfAgentsIsOptional) {
  const DemandNeeds needs{.agent = true};
  const auto demand =
      ParseDemand("second,user,Agent,region,requests\n0,u,x,eu,1\n0,u,y,eu,2\n", needs);
  ASSERT_TRUE(demand.ok());
  EXPECT_EQ(demand->keys, (std::vector<std::string>{"x", "y"}));
  EXPECT_EQ(demand->rows.size(), 2);
  EXPECT_EQ(ParseDemand("0,eu,1\n", needs)->keys.size(), 1);
  EXPECT_EQ(ParseDemand("second,region,agent,requests\n0,eu,#N/A,1\n", needs).error().field,
            "agent");
}

}  // namespace
}  // namespace holdfast::quota_sim
