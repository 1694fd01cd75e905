/* The declarations that the allocator needs from this header of the macOS SDK, which Zig lacks. */
enum { kCCSuccess = 0 };
