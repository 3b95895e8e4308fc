// The JavaScript interface of the worker thread: see src/native/work-thread.ts.
//
// Ranges are checked before work is handed over, as in sorted_runs/addon_sorted_runs.cc. References keep the arrays
// alive until the work is done, even if JavaScript drops them. When the environment ends, it waits for the running work
// before any memory is freed.
#include <vector>

#include "addon.h"
#include "check.h"
#include "sorted_runs/build.h"
#include "sorted_runs/entry.h"
#include "sorted_runs/filter.h"
#include "values.h"
#include "work_thread.h"

namespace pacioli {

// One per `workOpen`, for as long as its environment lives.
struct WorkHost {
  std::unique_ptr<WorkThread> thread;
  napi_threadsafe_function wake = nullptr;
  // Tasks submitted and not yet delivered. While there are any, they keep the process alive.
  uint32_t under_way = 0;
};

namespace {

constexpr size_t plan_words = sizeof(BuildPlan) / sizeof(uint32_t);

struct Range {
  const uint32_t* begin;
  const uint32_t* end;
};

bool overlap(const Range& a, const Range& b) {
  const auto address = [](const uint32_t* word) { return reinterpret_cast<uintptr_t>(word); };
  return a.begin != a.end && b.begin != b.end && address(a.begin) < address(b.end) &&
         address(b.begin) < address(a.end);
}

class BuildWork final : public Work {
 public:
  void run() override { build_blocks(plan_, inputs_, target_, extra_); }

  // Returns null, or what is wrong with the arguments. `memory` holds one array per input, the target, and one array
  // for filters or for sorting.
  const char* take(napi_env env, napi_value plan, const napi_value* memory, uint32_t count) {
    Words words;
    if (!read_words(env, plan, &words) || words.length != plan_words) return "a plan has its size";
    std::memcpy(&plan_, words.base, sizeof(plan_));
    if (const char* wrong = check(env, memory, count)) return wrong;
    hold(env, plan);
    for (uint32_t index = 0; index < count; index += 1) hold(env, memory[index]);
    return nullptr;
  }

  // Writes the results to the plan and returns the memory to JavaScript.
  void finish(napi_env env) {
    napi_value plan;
    Words words;
    CHECK(napi_get_reference_value(env, references_[0], &plan) == napi_ok);
    CHECK(read_words(env, plan, &words) && words.length == plan_words);
    std::memcpy(words.base, &plan_, sizeof(plan_));
    for (napi_ref reference : references_) CHECK(napi_delete_reference(env, reference) == napi_ok);
  }

 private:
  const char* check(napi_env env, const napi_value* memory, uint32_t count) {
    const bool filtered = plan_.filtered != 0;
    const bool sorts = plan_.sort != 0;
    if (plan_.entry_words != entry_words_short && plan_.entry_words != entry_words_long) {
      return "an entry has four or six words";
    }
    if (plan_.inputs < 1 || plan_.inputs > merge_inputs_max || plan_.outputs < 1 ||
        plan_.outputs > build_outputs_max || count != plan_.inputs + (filtered || sorts ? 2 : 1)) {
      return "there are 1 to 8 inputs and 1 to 32 outputs, and memory for each";
    }
    if (sorts) {
      const BuildPlan::Part& part = plan_.input[0].part[0];
      if (filtered || plan_.inputs != 1 || plan_.input[0].parts != 1 || plan_.outputs != 1 ||
          part.end < part.begin ||
          (part.end - part.begin) / plan_.entry_words != plan_.output[0].entries) {
        return "one part is sorted into one output";
      }
    }
    std::vector<Range> read;
    std::vector<Range> written;
    for (uint32_t index = 0; index < plan_.inputs; index += 1) {
      Words words;
      if (!read_words(env, memory[index], &words)) return "an input is no Uint32Array";
      inputs_[index] = words.base;
      const BuildPlan::Input& input = plan_.input[index];
      if (input.parts < 1 || input.parts > build_parts_max) return "an input has 1 to 16 parts";
      for (uint32_t at = 0; at < input.parts; at += 1) {
        const BuildPlan::Part& part = input.part[at];
        if (part.end < part.begin || part.end > words.length ||
            (part.end - part.begin) % plan_.entry_words != 0) {
          return "a part is a whole number of entries in its array";
        }
        read.push_back({words.base + part.begin, words.base + part.end});
      }
    }
    Words target;
    if (!read_words(env, memory[plan_.inputs], &target)) return "the target is no Uint32Array";
    target_ = target.base;
    for (uint32_t index = 0; index < plan_.outputs; index += 1) {
      const BuildPlan::Output& output = plan_.output[index];
      if (output.at > target.length ||
          output.entries > (target.length - output.at) / plan_.entry_words) {
        return "an output lies in the target";
      }
      if (filtered && output.entries > filter_ids_max) return "a filter has a limit";
      const uint32_t* begin = target.base + output.at;
      written.push_back({begin, begin + static_cast<size_t>(output.entries) * plan_.entry_words});
    }
    if (filtered) {
      Words filters;
      if (plan_.entry_words != entry_words_long) return "filters are of ids";
      if (!read_words(env, memory[plan_.inputs + 1], &filters)) return "no Uint32Array of filters";
      if (plan_.filter_at > filters.length ||
          plan_.outputs > (filters.length - plan_.filter_at) / filter_words) {
        return "filters lie in their array";
      }
      extra_ = filters.base;
      const uint32_t* begin = filters.base + plan_.filter_at;
      written.push_back({begin, begin + plan_.outputs * filter_words});
    }
    if (sorts) {
      Words scratch;
      const size_t needed = static_cast<size_t>(plan_.output[0].entries) * plan_.entry_words;
      if (!read_words(env, memory[plan_.inputs + 1], &scratch) || scratch.length < needed) {
        return "sorting takes as much memory again";
      }
      extra_ = scratch.base;
      written.push_back({scratch.base, scratch.base + needed});
    }
    for (size_t index = 0; index < written.size(); index += 1) {
      for (const Range& input : read) {
        if (overlap(written[index], input)) return "what is written overlaps what is read";
      }
      for (size_t other = 0; other < index; other += 1) {
        if (overlap(written[index], written[other])) return "outputs overlap";
      }
    }
    return nullptr;
  }

  void hold(napi_env env, napi_value value) {
    napi_ref reference;
    CHECK(napi_create_reference(env, value, 1, &reference) == napi_ok);
    references_.push_back(reference);
  }

  BuildPlan plan_;
  const uint32_t* inputs_[merge_inputs_max] = {};
  uint32_t* target_ = nullptr;
  uint32_t* extra_ = nullptr;
  // References to the plan, then to the memory.
  std::vector<napi_ref> references_;
};

// Runs in the main thread after `notify`, and delivers the finished tasks. `on_done` gets their number.
void deliver(napi_env env, napi_value on_done, void* context, void*) {
  auto* host = static_cast<WorkHost*>(context);
  if (env == nullptr || host->thread == nullptr) return;  // The environment ends.
  uint32_t count = 0;
  while (std::unique_ptr<Work> work = host->thread->take_done()) {
    static_cast<BuildWork*>(work.get())->finish(env);
    count += 1;
  }
  if (count == 0) return;
  CHECK(count <= host->under_way);
  host->under_way -= count;
  if (host->under_way == 0) CHECK(napi_unref_threadsafe_function(env, host->wake) == napi_ok);
  napi_value number = make_number(env, count);
  napi_value global;
  CHECK(napi_get_global(env, &global) == napi_ok);
  if (napi_call_function(env, global, on_done, 1, &number, nullptr) != napi_pending_exception) {
    return;
  }
  // Node would only print a warning for an exception from this callback.
  napi_value error;
  CHECK(napi_get_and_clear_last_exception(env, &error) == napi_ok);
  napi_fatal_exception(env, error);
}

// workOpen(onDone): the thread's id, or −1 if no thread can be started.
napi_value call_work_open(napi_env env, napi_callback_info info) {
  Arguments<1> arguments;
  napi_valuetype type;
  if (!arguments.read(env, info) || napi_typeof(env, arguments.values[0], &type) != napi_ok ||
      type != napi_function) {
    return throw_type_error(env, "workOpen(onDone)");
  }
  AddonData& data = addon_data(env);
  auto host = std::make_shared<WorkHost>();
  napi_value name;
  CHECK(napi_create_string_utf8(env, "pacioli.work", NAPI_AUTO_LENGTH, &name) == napi_ok);
  CHECK(napi_create_threadsafe_function(env, arguments.values[0], nullptr, name, 0, 1, nullptr,
                                        nullptr, host.get(), deliver, &host->wake) == napi_ok);
  // Do not keep the process alive until there is work.
  CHECK(napi_unref_threadsafe_function(env, host->wake) == napi_ok);
  const auto notify = [](void* context) {
    // Fails only when the environment ends, and then nothing waits for the result.
    static_cast<void>(napi_call_threadsafe_function(static_cast<WorkHost*>(context)->wake, nullptr,
                                                    napi_tsfn_nonblocking));
  };
  host->thread = WorkThread::start(notify, host.get());
  data.work.push_back(host);
  // Added last, so it runs before this environment's function and memory are freed.
  const auto end = [](void* context) { static_cast<WorkHost*>(context)->thread.reset(); };
  CHECK(napi_add_env_cleanup_hook(env, end, host.get()) == napi_ok);
  return make_number(env, host->thread == nullptr ? -1 : static_cast<double>(data.work.size() - 1));
}

// workBuild(id, plan, memory)
napi_value call_work_build(napi_env env, napi_callback_info info) {
  Arguments<3> arguments;
  AddonData& data = addon_data(env);
  bool is_array = false;
  uint32_t count = 0;
  uint32_t id;
  napi_value memory[merge_inputs_max + 2];
  if (!arguments.read(env, info) || !read_u32(env, arguments.values[0], &id) ||
      id >= data.work.size() || data.work[id]->thread == nullptr ||
      napi_is_array(env, arguments.values[2], &is_array) != napi_ok || !is_array ||
      napi_get_array_length(env, arguments.values[2], &count) != napi_ok ||
      count > merge_inputs_max + 2) {
    return throw_type_error(env, "workBuild(id, plan, memory)");
  }
  for (uint32_t index = 0; index < count; index += 1) {
    if (napi_get_element(env, arguments.values[2], index, &memory[index]) != napi_ok) {
      return nullptr;
    }
  }
  auto work = std::make_unique<BuildWork>();
  if (const char* wrong = work->take(env, arguments.values[1], memory, count)) {
    return throw_range_error(env, wrong);
  }
  WorkHost& host = *data.work[id];
  if (host.under_way == 0) CHECK(napi_ref_threadsafe_function(env, host.wake) == napi_ok);
  host.under_way += 1;
  host.thread->submit(std::move(work));
  return nullptr;
}

}  // namespace

void export_work(Napi::Env env, Napi::Object exports) {
  set_function(env, exports, "workOpen", call_work_open);
  set_function(env, exports, "workBuild", call_work_build);
}

}  // namespace pacioli
