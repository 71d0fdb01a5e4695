//! The gRPC services, with their methods and messages, and the numbers and types of all fields.

use std::path::{Path, PathBuf};

use multibeam_e2e::Surface;
use protox::prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use protox::prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, ServiceDescriptorProto,
};

/// Removes the common prefix.
fn short(name: &str) -> &str {
    name.trim_start_matches('.').trim_start_matches("multibeam.")
}

fn service(surface: &mut Surface, package: &str, service: &ServiceDescriptorProto) {
    for method in &service.method {
        let stream = |streaming: bool| if streaming { "stream " } else { "" };
        let signature = format!(
            "{}{} to {}{}",
            stream(method.client_streaming()),
            short(method.input_type()),
            stream(method.server_streaming()),
            short(method.output_type())
        );
        surface.fixed(format!("{package}.{}/{}", service.name(), method.name()), signature);
    }
}

fn message(surface: &mut Surface, package: &str, message: &DescriptorProto) {
    let at = format!("{package}.{}", message.name());
    for field in &message.field {
        surface.fixed(format!("{at}.{}", field.name()), described(message, field));
    }
    message.nested_type.iter().for_each(|nested| self::message(surface, &at, nested));
    message.enum_type.iter().for_each(|nested| enumeration(surface, &at, nested));
}

/// The number and type of a field, and whether it is optional.
fn described(message: &DescriptorProto, field: &FieldDescriptorProto) -> String {
    let kind = match field.r#type() {
        Type::Message | Type::Enum => short(field.type_name()).to_owned(),
        kind => kind.as_str_name().trim_start_matches("TYPE_").to_lowercase(),
    };
    let presence = match (field.label(), field.proto3_optional(), field.oneof_index) {
        (Label::Repeated, ..) => "repeated ".to_owned(),
        (_, true, _) => "optional ".to_owned(),
        (_, _, Some(index)) => {
            format!("one of {} ", message.oneof_decl[usize::try_from(index).unwrap()].name())
        }
        _ => String::new(),
    };
    format!("{} {presence}{kind}", field.number())
}

fn enumeration(surface: &mut Surface, package: &str, enumeration: &EnumDescriptorProto) {
    for value in &enumeration.value {
        let name = format!("{package}.{}.{}", enumeration.name(), value.name());
        surface.fixed(name, value.number().to_string());
    }
}

#[test]
fn services_and_messages() {
    let protos = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto/proto");
    let entries = |path: PathBuf| path.read_dir().unwrap().map(|entry| entry.unwrap().path());
    // The files are `multibeam/PACKAGE/VERSION/NAME.proto`.
    let files = entries(protos.join("multibeam")).flat_map(entries).flat_map(entries);
    let files = files.map(|file| file.strip_prefix(&protos).unwrap().to_owned());
    let descriptors = protox::compile(files, [&protos]).unwrap();
    let mut surface = Surface::default();
    for file in &descriptors.file {
        let package = short(file.package());
        file.service.iter().for_each(|descriptor| service(&mut surface, package, descriptor));
        file.message_type.iter().for_each(|descriptor| message(&mut surface, package, descriptor));
        file.enum_type.iter().for_each(|descriptor| enumeration(&mut surface, package, descriptor));
    }
    surface.assert_compatible("grpc");
}
