// Tests the projection of items onto document paths.
#include "dynamodb/expression/path.h"

#include <string>
#include <vector>

#include "dynamodb/expression/test_values.h"

namespace holdfast::expression {
namespace {

TEST(Path, ProjectsWithinMapsAndLists) {
  const values::Map item = {
      {"a", M({{"b", L({N("2"), N("4"), M({{"x", S("hi")}, {"y", S("yo")}})})}, {"c", N("5")}})},
      {"b", S("hello")},
      {"a.b", N("1")},
  };
  const auto one = [](Value value) { return values::Map{{"a", std::move(value)}}; };
  struct PathCase {
    std::string text;
    values::Map projected;
  };
  const std::vector<PathCase> cases = {
      {"b", {{"b", S("hello")}}},
      {"#dot", {{"a.b", N("1")}}},
      {"a.c", one(M({{"c", N("5")}}))},
      {"a.b[0]", one(M({{"b", L({N("2")})}}))},
      {"a.b[2].y", one(M({{"b", L({M({{"y", S("yo")}})})}}))},
      {"a.b[1], a.b[0]", one(M({{"b", L({N("2"), N("4")})}}))},
      {"a.b[2].x, a.c, a.b[0]", one(M({{"b", L({N("2"), M({{"x", S("hi")}})})}, {"c", N("5")}}))},
      {"a.x, a.b[0], x, a.b[3].x", one(M({{"b", L({N("2")})}}))},
      {"x", {}},
      {"a.b[3]", {}},
      {"a.x.y", {}},
      {"a.b.x", {}},
      {"a[0]", {}},
      {"b.x", {}},
  };
  for (const PathCase& one_case : cases) {
    Substitutions substitutions({{"#dot", "a.b"}}, {});
    const Result<std::vector<Path>> paths = ParseProjection(one_case.text, substitutions);
    ASSERT_TRUE(paths) << one_case.text;
    EXPECT_EQ(Project(item, *paths), one_case.projected) << one_case.text;
  }
}

}  // namespace
}  // namespace holdfast::expression
