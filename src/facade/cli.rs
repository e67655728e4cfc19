//! The command line.

pub use biplane_cli::{Cli, Command, Context, GlobalOptions, command_line, main};

pub mod demo {
    pub use biplane_cli::demo::{DemoArgs, Fault, Profile};

    pub mod plane {
        pub use biplane_cli::demo::plane::PlaneArgs;
    }

    pub mod tether {
        pub use biplane_cli::demo::tether::TetherArgs;
    }
}

pub mod exit {
    pub use biplane_cli::exit::{Exit, Failure};
}

pub mod inspect {

    pub mod explain {
        pub use biplane_cli::inspect::explain::ExplainArgs;
    }
}

pub mod operate {

    pub mod switch {
        pub use biplane_cli::operate::switch::SwitchArgs;
    }
}

pub mod setup {

    pub mod init {
        pub use biplane_cli::setup::init::{
            InitError, InitOptions, InitReport, NewMember, entropy_needed, init,
        };
    }
}

pub mod simulate {
    pub use biplane_cli::simulate::SimulateArgs;
}

#[doc(hidden)]
#[deprecated(note = "use `GlobalOptions`")]
pub type Shared = GlobalOptions;

#[doc(hidden)]
pub use self::inspect::explain;

#[doc(hidden)]
pub use self::setup::init;

#[doc(hidden)]
pub use self::operate::switch;
