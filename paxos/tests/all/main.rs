//! Tests replicas in small groups. A planted fault applies to a whole process, so each has its own binary.

mod cluster;
mod codec;
mod exhaustive;
mod long_copy;
mod schedules;
mod scripts;
mod window;
