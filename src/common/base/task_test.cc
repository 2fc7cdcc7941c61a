#include "common/base/task.h"

#include <string>

#include <gtest/gtest.h>

namespace holdfast {
namespace {

Task<std::string> Twice(const Promise<std::string>& word) {
  const std::string once = co_await word.Wait();
  co_return once + once;
}

Task<> CountWhenKept(const Promise<>& promise, int& count) {
  co_await promise.Wait();
  ++count;
  co_return Done();
}

TEST(Task, GoesOnWithTheFirstValueOfItsPromise) {
  const Promise<std::string> word;
  Task<std::string> task = Twice(word);
  EXPECT_FALSE(task.done());
  word.Keep("a");
  word.Keep("b");
  ASSERT_TRUE(task.done());
  EXPECT_EQ(task.Take(), "aa");
}

TEST(Task, AllKeepsTheOrderOfTheTasks) {
  const Promise<std::string> first;
  const Promise<std::string> second;
  second.Keep("b");
  std::vector<Task<std::string>> tasks;
  tasks.push_back(Twice(first));
  tasks.push_back(Twice(second));
  auto all = All(tasks);
  EXPECT_FALSE(all.done());
  first.Keep("a");
  EXPECT_EQ(all.Take(), (std::vector<std::string>{"aa", "bb"}));
}

TEST(TaskGroup, CancelsWhatStillWaits) {
  const std::vector<Promise<>> promises(100);
  int count = 0;
  {
    TaskGroup group;
    for (const Promise<>& promise : promises) {
      group.Add(CountWhenKept(promise, count));
    }
    promises[7].Keep();
    EXPECT_EQ(group.running(), 99U);
  }
  for (const Promise<>& promise : promises) {
    promise.Keep();
  }
  EXPECT_EQ(count, 1);
}

}  // namespace
}  // namespace holdfast
