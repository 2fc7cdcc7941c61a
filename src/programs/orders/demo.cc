// `holdfast-orders demo`: callers, a service and its mirror under faults, and then the books. With
// more operations it is the soak test.
#include <filesystem>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "orders/admin/compare.h"
#include "orders/core/books.h"
#include "programs/orders/verbs.h"
#include "tools/demo/demo_report.h"
#include "tools/demo/orders/orders_clients.h"
#include "tools/demo/orders/orders_plot.h"
#include "tools/demo/orders/orders_fixture.h"

namespace holdfast::orders {
namespace {

constexpr const char* kDemoFaults =
    "drop=2%,drop-after=5%,late=1%,twice=1%,conflict=5%,throttle=2%";
constexpr std::int64_t kUsualOperations = 3000;
constexpr Duration kStallMax = Seconds(60);

struct DemoOptions {
  std::optional<std::uint64_t> operations;
  std::optional<std::uint64_t> seed;
  std::optional<std::string> store;
  std::string plot = "orders-demo.svg";
  std::string json;
};

struct ShardsSeen {
  std::vector<Counts> shards;
  static void Fields(auto& self, auto& io) { io("shards", self.shards); }
};

class Demo {
 public:
  Demo(Stage& stage, const DemoOptions& options, cli::DemoReport& report)
      : stage_(stage),
        options_(options),
        report_(report),
        operations_(static_cast<std::int64_t>(options.operations.value_or(kUsualOperations))) {}

  Result<Books> Run();
  const Course& course() const { return course_; }

 private:
  Status Start();
  Status Storm();
  Status Calm();
  Status Kill(Process& process, const std::string& name);
  // Lets a moment pass. An error: it is interrupted, or `progress` has not changed for long.
  Status Tick(std::int64_t progress);
  Task<> Watch();
  void Judge(const Books& books, const Comparison& regions);
  double Elapsed() const {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - report_.begin())
        .count();
  }

  Stage& stage_;
  const DemoOptions& options_;
  cli::DemoReport& report_;
  const std::int64_t operations_;
  Loop loop_;
  Process* service_ = nullptr;
  Process* mirror_ = nullptr;
  std::optional<Crowd> crowd_;
  Course course_;
  std::int64_t shards_seen_ = 0;
  std::int64_t shards_wrong_ = 0;
  std::pair<std::int64_t, BootTime> progress_{-1, {}};
};

Status Demo::Start() {
  const bool embedded = options_.store != "dynamodb";
  const Result<Words> store =
      embedded ? Words{"--data-dir", stage_.PathOf("home")}
               : stage_.StartDynamoDb({"drop-after op=TransactWriteItems every=19",
                                       "error-after op=TransactWriteItems every=53",
                                       "drop op=PutItem every=47"});
  const Result<Process*> mirror =
      store.ok() ? stage_.Start("", {"follow", "--data-dir", stage_.PathOf("mirror")})
                 : store.error();
  if (!mirror.ok()) {
    return mirror.error();
  }
  mirror_ = *mirror;
  // Shorter times than the usual ones, so that there is something to see within seconds.
  const Result<Process*> service = stage_.Start(
      "", Words{"serve", "--faults", kDemoFaults, "--patience",
                operations_ > kUsualOperations ? "150ms" : "40ms", "--reconcile-after", "1s",
                "--look-every", "300ms", "--events", mirror_->url() + "/v1/events"} +
              *store);
  if (!service.ok()) {
    return service.error();
  }
  service_ = *service;
  crowd_.emplace(loop_, service_->url(), options_.seed.value_or(1));
  report_.Note("service",
               fmt::format("{} on {}; its mirror is {}", service_->url(),
                           embedded ? "the embedded store" : "holdfast-dynamodb", mirror_->url()));
  report_.Note("store", std::string("goes wrong: ") + kDemoFaults);
  return {};
}

Status Demo::Tick(std::int64_t progress) {
  loop_.Run(loop_.Pause(Millis(10)));
  if (progress != progress_.first) {
    progress_ = {progress, loop_.Ticks()};
  }
  return loop_.Ticks() - progress_.second > kStallMax
             ? InternalError("nothing has got further for a minute")
             : Uninterrupted();
}

Task<> Demo::Watch() {
  Survey last;
  for (std::size_t i = 0;; ++i) {
    fetch::Request request{.url = service_->url() + "/v1/status"};
    fetch::Response response = co_await loop_.Fetch(request);
    if (const Result<Survey> survey = FromJson<Survey>(response.body); survey.ok()) {
      last = *survey;
    }
    course_.samples.push_back({Elapsed(), crowd_->tally().told, crowd_->tally().repeats, last});
    request.url = service_->url() + "/v1/items/" + Crowd::Items()[i % Crowd::Items().size()];
    response = co_await loop_.Fetch(request);
    if (const Result<ShardsSeen> seen = FromJson<ShardsSeen>(response.body); seen.ok()) {
      for (const Counts& shard : seen->shards) {
        ++shards_seen_;
        shards_wrong_ +=
            shard.imbalance() != 0 || shard.available < 0 || shard.reserved < 0 ? 1 : 0;
      }
    }
    co_await loop_.Pause(Millis(40));
  }
}

Status Demo::Kill(Process& process, const std::string& name) {
  const double from = Elapsed();
  process.Kill();
  report_.Note(
      name, fmt::format("kill -9 after {} operations, and started again", crowd_->tally().stored));
  loop_.Run(loop_.Pause(Millis(300)));
  Status started = process.Start({}, [this] { loop_.Run(loop_.Pause(Millis(50))); });
  course_.outages.push_back({from, Elapsed(), name});
  return started;
}

Status Demo::Storm() {
  const Crowd::Tally& tally = crowd_->tally();
  Status status;
  for (const Task<> stocking = crowd_->StockUp(); status.ok() && !stocking.done();) {
    status = Tick(tally.told);
  }
  report_.Note(
      "callers",
      "buy, reserve, confirm, release and cancel; without an answer they send again, or walk away");
  const std::int64_t kills = std::max<std::int64_t>(4, operations_ / 5000);
  const Task<> shopping =
      crowd_->GoShopping(operations_, operations_ > kUsualOperations ? Duration(0) : Millis(150));
  for (std::int64_t kill = 1;
       status.ok() && (!shopping.done() || (kill <= kills && tally.surprises.empty()));) {
    if (kill <= kills && tally.stored >= operations_ * kill / (kills + 1)) {
      status = kill++ % 4 == 3 ? Kill(*mirror_, "mirror") : Kill(*service_, "service");
    } else {
      status = Tick(tally.told);
    }
  }
  report_.Note("callers", fmt::format("{} wishes, {} requests sent again, {} walked away",
                                      tally.asked, tally.repeats, tally.abandoned));
  return status;
}

Status Demo::Calm() {
  Status status = service_->Start({"--faults", "", "--patience", "8s"});
  const Desk desk({service_->url()});
  // In this order, since each can bring forth the next.
  for (const char* list : {"operations", "reservations", "operations", "events"}) {
    for (bool empty = false; status.ok() && !empty;) {
      const Result<std::string> oldest = desk.Get(fmt::format("/v1/lists/{}?limit=10", list));
      empty = oldest.ok() && oldest->starts_with(R"({"count":0,)");
      status = oldest.ok() ? Tick(static_cast<std::int64_t>(std::hash<std::string>()(*oldest)))
                           : oldest.error();
    }
  }
  for (const std::size_t seen = course_.samples.size();
       status.ok() && course_.samples.size() < seen + 3;) {
    status = Tick(0);
  }
  return status;
}

void Demo::Judge(const Books& books, const Comparison& regions) {
  const Crowd::Tally& tally = crowd_->tally();
  report_.Note("service", fmt::format("the reconciler has finished {} operations and let {} "
                                      "reservations expire; {} wishes never arrived",
                                      tally.by_reconciler, tally.left_held, tally.never_arrived));
  report_.Scene("The books");
  report_.Check(books.pending == 0 && tally.open == 0, "service",
                fmt::format("every operation has ended: {} COMMITTED, {} FAILED, {} open",
                            books.committed, books.failed, books.pending));
  report_.Check(tally.surprises.empty(), "callers",
                tally.surprises.empty()
                    ? fmt::format("all {} ends that they were told are still true", tally.told)
                    : tally.surprises.front());
  report_.Check(books.committed == tally.committed + tally.left_held, "callers",
                fmt::format("nothing was done twice: {} wishes came true, and {} expiries",
                            tally.committed, tally.left_held));
  report_.Check(
      books.balanced && books.entries == books.committed && books.events == books.committed,
      "ledger",
      fmt::format("one entry and one event for each: {} and {}; drift {}", books.entries,
                  books.events, books.drift));
  report_.Check(
      shards_seen_ > 0 && shards_wrong_ == 0, "stock",
      fmt::format("received = available + reserved + sold - returned in {} of {} looks at a shard",
                  shards_seen_ - shards_wrong_, shards_seen_));
  std::map<std::string, Counts> expected = tally.units;
  std::map<std::string, Counts> found;
  for (auto& [item, counts] : expected) {
    counts.available = counts.imbalance();
  }
  for (const Books::OfItem& item : books.items) {
    found[item.item] = item.counts;
  }
  report_.Check(found == expected, "stock", "every unit is where the callers' own count has it");
  std::map<std::string, std::string> balances = {{"receivable", "0"}, {"sales", "0"}};
  for (const Books::Account& account : books.accounts) {
    balances[account.account] = account.balance;
  }
  report_.Check(balances["receivable"] == std::to_string(tally.cents) &&
                    balances["sales"] == std::to_string(-tally.cents),
                "ledger",
                fmt::format("every cent is: {}.{:02} EUR", tally.cents / 100, tally.cents % 100));
  report_.Check(regions.equal && regions.same == books.entries, "mirror",
                fmt::format("{} entries are the same; {} missing, {} doubled, {} different",
                            regions.same, regions.missing, regions.doubled, regions.different));
}

Result<Books> Demo::Run() {
  report_.Scene("Orders, while replies are lost and processes are killed");
  Status status = Start();
  if (status.ok()) {
    const Task<> watching = Watch();
    status = Storm();
    if (status.ok()) {
      report_.Scene("The faults end");
      status = Calm();
    }
  }
  if (!status.ok()) {
    return status.error();
  }
  loop_.Run(crowd_->Inquire());
  const Desk home({service_->url()});
  Result<Books> books = home.Read<Books>("/v1/books");
  const Result<Comparison> regions =
      books.ok() ? Compare(home, Desk({mirror_->url()})) : books.error();
  if (!regions.ok()) {
    return regions.error();
  }
  Judge(*books, *regions);
  return books;
}

int RunDemo(const cli::Invocation& invocation, const DemoOptions& options) {
  if (const std::uint64_t count = options.operations.value_or(kUsualOperations);
      count < 100 || count > 10'000'000) {
    return Fail(invocation, InvalidArgument("operations", "100 .. 10000000",
                                            "operations must be from 100 to 10000000"));
  }
  std::error_code none;
  auto folder =
      Uninterrupted().ok()
          ? bench::ScratchDirectory::Create(std::filesystem::temp_directory_path(none) / ".")
          : Uninterrupted().error();
  if (!folder.ok()) {
    return Fail(invocation, folder.error());
  }
  const bool for_people = invocation.format == cli::Format::kText;
  Stage stage(std::move(*folder));
  cli::DemoReport report(for_people);
  Demo demo(stage, options, report);
  const Result<Books> books = demo.Run();
  if (!books.ok()) {
    return Fail(invocation, Uninterrupted().ok() ? books.error() : Uninterrupted().error());
  }
  cli::Object result = report.ToObject();
  result.push_back({"books", ObjectOf(ToJson(*books))});
  if (for_people) {
    cli::PrintRaw("\n");
    Show(invocation, JsonOut()("items", books->items)("accounts", books->accounts)
                         .Maybe("flaws", books->flaws)
                         .Take());
    report.PrintSummary();
  } else {
    cli::Print(invocation.format, result);
  }
  const std::string headline =
      fmt::format("holdfast-orders: {} operations committed, {} failed, {} open; the books {}",
                  books->committed, books->failed, books->pending,
                  report.failed() == 0 ? "balance" : "DO NOT balance");
  for (const auto& [path, content] : {std::pair(options.json, cli::ToJson(result) + '\n'),
                                      std::pair(options.plot, PlotOf(demo.course(), headline))}) {
    if (const Status written = path.empty() ? Status() : cli::WriteFile(path, content);
        !written.ok()) {
      return Fail(invocation, written.error());
    }
  }
  cli::PrintRaw(for_people && !options.plot.empty()
                    ? "The picture of the run is " + options.plot + '\n'
                    : "");
  return report.failed() == 0 ? cli::kDone : cli::kFailed;
}

}  // namespace

void AddDemoVerb(cli::CommandLine& line) {
  const auto options = std::make_shared<DemoOptions>();
  line.Local("demo", "See it work",
             "Run orders while replies are lost and the service is killed, and balance the books. "
             "Starts all that it needs on loopback, and removes it.")
      .Number("--operations", options->operations,
              "At least so many; more than 3000 run at full speed (3000)")
      .Number("--seed", options->seed, "Of the callers' choices (1)")
      .Choice("--store", options->store, {"embedded", "dynamodb"},
              "dynamodb: a holdfast-dynamodb that it starts, never AWS (embedded)")
      .Path("--plot", options->plot,
            "Write the picture to this file; '' for none (orders-demo.svg)")
      .Path("--json", options->json, "Write timeline and books to this file")
      .Example("holdfast-orders demo --operations 100000")
      .Exits({cli::kFailed})
      .Run([options](const cli::Invocation& invocation) { return RunDemo(invocation, *options); });
}

}  // namespace holdfast::orders
