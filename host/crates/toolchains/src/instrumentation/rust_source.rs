//! Inserts coverage probes into one Rust file, before each statement, match arm body and closure body. Line
//! numbers do not change. It skips code that may run at compile time. It also skips macro arguments, because
//! they may not be valid Rust.

use std::mem;

use proc_macro2::{Span, TokenTree};
use quote::ToTokens;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

use super::{Function, Line, SourceFile};

/// Returns the instrumented source and the locations of its probes, or `None` if the source does not parse.
/// `next_probe` is the first unused probe number.
pub(super) fn instrument(text: &str, next_probe: &mut u32) -> Option<(String, SourceFile)> {
    let text = &*encoding_rs::UTF_8.decode(text.as_bytes()).0;
    let syntax = syn::parse_file(text).ok()?;
    let start = syntax.shebang.as_ref().map_or(0, String::len);
    let mut visitor =
        Visitor { next_probe, insertions: Vec::new(), file: SourceFile::default(), owner: None };
    visitor.visit_file(&syntax);
    // Use a stable sort, so that insertions at the same offset stay in the order in which they were added.
    visitor.insertions.sort_by_key(|(offset, _)| *offset);
    let (mut output, mut copied) = (String::new(), 0);
    for (offset, insertion) in &visitor.insertions {
        output.extend([&text[copied..start + offset], insertion]);
        copied = start + offset;
    }
    Some((output + &text[copied..], visitor.file))
}

struct Visitor<'a> {
    next_probe: &'a mut u32,
    /// Text to insert, by byte offset.
    insertions: Vec<(usize, String)>,
    file: SourceFile,
    /// The type or trait whose functions are being visited.
    owner: Option<String>,
}

impl Visitor<'_> {
    /// Inserts the text `prefix` and a coverage probe before `place`. When the probe runs, the first line of
    /// `code` counts as covered.
    fn probe(&mut self, place: Span, prefix: &str, code: Span) -> Line {
        let line = Line { number: code.start().line as u32, probe: *self.next_probe };
        *self.next_probe += 1;
        // Enable the probe only on WebAssembly, because build scripts and their dependencies are compiled
        // natively, without the `glomers_coverage` crate.
        let text =
            format!(r#"{prefix}#[cfg(target_family = "wasm")] glomers_coverage::hit!({}); "#, line.probe);
        self.insertions.push((place.byte_range().start, text));
        self.file.lines.push(line);
        line
    }

    fn function(&mut self, signature: &syn::Signature, body: &syn::Block) {
        if signature.constness.is_some() {
            return;
        }
        // Put the probe before the first statement, not directly after the opening brace, because inner
        // attributes must stay first in the body.
        let place = body.stmts.first().map_or(body.brace_token.span.close(), Spanned::span);
        let entry = self.probe(place, "", signature.ident.span());
        let owner = self.owner.take();
        let prefix = owner.as_ref().map_or_else(String::new, |owner| format!("{owner}::"));
        self.file.functions.push(Function { name: format!("{prefix}{}", signature.ident), entry });
        self.visit_block(body);
        self.owner = owner;
    }

    /// Adds probes to the body of a match arm or closure. A body that is not a block is wrapped in one, so
    /// that a probe can precede it.
    fn body(&mut self, body: &syn::Expr) {
        if matches!(body, syn::Expr::Block(_)) {
            return self.visit_expr(body);
        }
        let span = body.span();
        self.probe(span, "{ ", span);
        // Parenthesise the body. Otherwise, in a body such as `unsafe { a } == b`, rustc would parse the
        // leading block as a complete statement.
        self.insertions.push((span.byte_range().start, "(".to_owned()));
        self.visit_expr(body);
        self.insertions.push((span.byte_range().end, ") }".to_owned()));
    }
}

impl Visit<'_> for Visitor<'_> {
    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.function(&function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        self.function(&function.sig, &function.block);
    }

    fn visit_trait_item_fn(&mut self, function: &syn::TraitItemFn) {
        if let Some(body) = &function.default {
            self.function(&function.sig, body);
        }
    }

    fn visit_item(&mut self, item: &syn::Item) {
        let owner = match item {
            syn::Item::Impl(block) => type_name(&block.self_ty),
            syn::Item::Trait(definition) => Some(definition.ident.to_string()),
            syn::Item::Fn(_) | syn::Item::Mod(_) => None,
            _ => return,
        };
        let outer = mem::replace(&mut self.owner, owner);
        visit::visit_item(self, item);
        self.owner = outer;
    }

    fn visit_stmt(&mut self, statement: &syn::Stmt) {
        let tokens: Vec<_> = statement.to_token_stream().into_iter().collect();
        let (conditions, code) = split_attributes(&tokens);
        let is_code = !matches!(statement, syn::Stmt::Item(_) | syn::Stmt::Expr(syn::Expr::Verbatim(_), _));
        if let Some(first) = code.first().filter(|_| is_code) {
            self.probe(tokens[0].span(), &conditions, first.span());
        }
        visit::visit_stmt(self, statement);
    }

    fn visit_arm(&mut self, arm: &syn::Arm) {
        if let Some((_, guard)) = &arm.guard {
            self.visit_expr(guard);
        }
        self.body(&arm.body);
    }

    fn visit_expr_closure(&mut self, closure: &syn::ExprClosure) {
        self.body(&closure.body);
    }

    fn visit_expr_repeat(&mut self, array: &syn::ExprRepeat) {
        self.visit_expr(&array.expr);
    }

    // Do not descend into these nodes. Their expressions are evaluated at compile time, so they cannot
    // contain probes.
    fn visit_attribute(&mut self, _: &syn::Attribute) {}
    fn visit_expr_const(&mut self, _: &syn::ExprConst) {}
    fn visit_generic_argument(&mut self, _: &syn::GenericArgument) {}
    fn visit_generics(&mut self, _: &syn::Generics) {}
    fn visit_impl_item_const(&mut self, _: &syn::ImplItemConst) {}
    fn visit_trait_item_const(&mut self, _: &syn::TraitItemConst) {}
    fn visit_type(&mut self, _: &syn::Type) {}
}

/// Returns a statement's `cfg` attributes as text, and its tokens after all attributes. The statement's
/// coverage probe must carry the same `cfg` attributes, so that both are compiled or neither is.
fn split_attributes(mut tokens: &[TokenTree]) -> (String, &[TokenTree]) {
    let mut conditions = String::new();
    while let [TokenTree::Punct(hash), TokenTree::Group(attribute), rest @ ..] = tokens
        && hash.as_char() == '#'
    {
        if matches!(attribute.stream().into_iter().next(), Some(TokenTree::Ident(name)) if name == "cfg") {
            conditions += &format!("#{attribute} ");
        }
        tokens = rest;
    }
    (conditions, tokens)
}

fn type_name(ty: &syn::Type) -> Option<String> {
    match ty {
        syn::Type::Path(ty) => ty.path.segments.last().map(|segment| segment.ident.to_string()),
        syn::Type::Reference(reference) => type_name(&reference.elem),
        _ => None,
    }
}
