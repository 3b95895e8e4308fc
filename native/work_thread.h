// A thread that runs tasks one at a time, in the order of submission, while the submitting thread continues. Finished
// tasks wait until they are taken.
//
// Invariants: a task belongs to the thread from `submit` until `take_done` returns it, and no other thread reads or
// writes its memory meanwhile. The destructor waits for the running task and drops the rest.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>

#include <pthread.h>

namespace pacioli {

class Work {
 public:
  virtual ~Work() = default;
  virtual void run() = 0;

 private:
  friend class WorkQueue;
  Work* next_ = nullptr;
};

// First in, first out. Owns what is in it.
class WorkQueue {
 public:
  WorkQueue() = default;
  WorkQueue(const WorkQueue&) = delete;
  WorkQueue& operator=(const WorkQueue&) = delete;
  ~WorkQueue();

  bool empty() const { return first_ == nullptr; }
  void push(std::unique_ptr<Work> work);
  // Null when there is none.
  std::unique_ptr<Work> take();

 private:
  Work* first_ = nullptr;
  Work* last_ = nullptr;
};

class WorkThread {
 public:
  // Called in the worker thread when a task finishes and no other finished task was waiting.
  using Notify = void (*)(void* context);

  // Null if no thread can be started.
  static std::unique_ptr<WorkThread> start(Notify notify, void* context);
  ~WorkThread();
  WorkThread(const WorkThread&) = delete;
  WorkThread& operator=(const WorkThread&) = delete;

  void submit(std::unique_ptr<Work> work);
  // The oldest finished task, or null.
  std::unique_ptr<Work> take_done();

 private:
  WorkThread(Notify notify, void* context) : notify_(notify), context_(context) {}
  void loop();

  const Notify notify_;
  void* const context_;
  pthread_t thread_{};
  std::mutex mutex_;
  std::condition_variable changed_;
  // Guarded by mutex_.
  WorkQueue waiting_;
  WorkQueue done_;
  bool ending_ = false;
};

}  // namespace pacioli
