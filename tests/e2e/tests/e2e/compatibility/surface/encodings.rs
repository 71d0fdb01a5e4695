//! Types that are stored or sent in the postcard format. It contains no names, so the position of a field or
//! variant determines its meaning. So structs must never change, and enums may only get new variants at the
//! end.

use multibeam_durations::History;
use multibeam_e2e::Surface;
use multibeam_ledger::Ledger;
use multibeam_model::command::{Change, Command, Decision, Refusal, Reply, ReportId};
use multibeam_model::incident::Incident;
use multibeam_model::link::SessionFact;
use multibeam_model::outcome::{LossCause, NotRunCause, ProcessEnd, SpecState, Verdict};
use multibeam_model::plan::InitialForecast;
use multibeam_model::record::{AttemptState, LedgerRunEntry, RunRecord};
use serde::de::DeserializeOwned;
use serde_reflection::{
    ContainerFormat, Format, Named, Samples, Tracer, TracerConfig, VariantFormat,
};

/// Records a type and all types that it contains. Enums must also be recorded separately.
fn trace<T: DeserializeOwned>(tracer: &mut Tracer) {
    tracer
        .trace_type::<T>(&Samples::new())
        .unwrap_or_else(|error| panic!("{}", error.explanation()));
}

fn kind(format: &Format) -> String {
    match format {
        Format::TypeName(name) => name.clone(),
        Format::Option(format) => format!("{}?", kind(format)),
        Format::Seq(format) => format!("[{}]", kind(format)),
        Format::Map { key, value } => format!("[{} to {}]", kind(key), kind(value)),
        Format::Tuple(formats) => format!("({})", kinds(formats)),
        Format::TupleArray { content, size } => format!("({} times {})", size, kind(content)),
        simple => format!("{simple:?}").to_lowercase(),
    }
}

fn kinds(formats: &[Format]) -> String {
    formats.iter().map(kind).collect::<Vec<_>>().join(", ")
}

fn fields(fields: &[Named<Format>]) -> String {
    let fields = fields.iter().map(|field| format!("{} {}", field.name, kind(&field.value)));
    fields.collect::<Vec<_>>().join(", ")
}

fn add(surface: &mut Surface, name: &str, container: &ContainerFormat) {
    let layout = match container {
        ContainerFormat::UnitStruct => "nothing".to_owned(),
        ContainerFormat::NewTypeStruct(format) => kind(format),
        ContainerFormat::TupleStruct(formats) => kinds(formats),
        ContainerFormat::Struct(named) => fields(named),
        ContainerFormat::Enum(variants) => {
            for (number, variant) in variants {
                let layout = match &variant.value {
                    VariantFormat::Unit => String::new(),
                    VariantFormat::NewType(format) => kind(format),
                    VariantFormat::Tuple(formats) => kinds(formats),
                    VariantFormat::Struct(named) => fields(named),
                    VariantFormat::Variable(_) => panic!("{name}.{} is not known", variant.name),
                };
                surface.fixed(
                    format!("{name} {number}"),
                    format!("{} {layout}", variant.name).trim_end(),
                );
            }
            return;
        }
    };
    surface.fixed(name, layout);
}

#[test]
fn stored_types_do_not_change() {
    let mut tracer = Tracer::new(TracerConfig::default());
    let all = &mut tracer;
    // Enums that are part of other types come first.
    trace::<SpecState>(all);
    trace::<Verdict>(all);
    trace::<ProcessEnd>(all);
    trace::<LossCause>(all);
    trace::<NotRunCause>(all);
    trace::<SessionFact>(all);
    trace::<ReportId>(all);
    trace::<Refusal>(all);
    trace::<Decision>(all);
    trace::<Change>(all);
    trace::<Incident>(all);
    trace::<AttemptState>(all);
    trace::<Command>(all);
    trace::<Reply>(all);
    trace::<RunRecord>(all);
    trace::<LedgerRunEntry>(all);
    trace::<InitialForecast>(all);
    trace::<History>(all);
    trace::<Ledger>(all);
    let mut surface = Surface::default();
    for (name, container) in
        tracer.registry().unwrap_or_else(|error| panic!("{}", error.explanation()))
    {
        add(&mut surface, &name, &container);
    }
    surface.assert_compatible("encodings");
}
